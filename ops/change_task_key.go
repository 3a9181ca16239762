package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

// maxListedCandidates limits the tasks that the error for an ambiguous key names.
const maxListedCandidates = 10

// byTaskKey replaces the key of a request with the one FAILED task that it identifies.
//
// A FAILED task usually blocks nothing. Its key is its unique key or, in an adopted table, its aggregate ID.
// Several tasks can have that key: for example, ChargeCard and SendReceipt can both fail for order 42,
// and the application can enqueue ChargeCard again. The request is accepted only if the FAILED tasks have
// one type and exactly one of them has no successor, because running the others could repeat work.
// Otherwise the error lists them, and the operator chooses one by its ID.
func (c directChange) byTaskKey(ctx context.Context) (directChange, error) {
	if c.Key == "" || !c.service.cfg.Tasks {
		return c, nil
	}
	failed, err := c.scanFailed(ctx)
	failed = slices.DeleteFunc(failed, func(e store.Entry) bool { return filter.Text("key", &e) != c.Key })
	if err != nil || len(failed) == 0 {
		return c, err
	}
	if !failed[0].Unordered {
		if heads, err := c.blockersAmong(ctx, failed); err != nil || len(heads) > 0 {
			return c, err // the key identifies the row that blocks it, as for an event
		}
	}
	var latest, listed []string
	for _, e := range failed[:min(len(failed), maxListedCandidates)] {
		superseded, err := c.hasSuccessor(ctx, e)
		if err != nil {
			return c, err
		}
		description := e.Type
		if superseded {
			description += ", followed by a newer task"
		}
		if !superseded || c.verb == VerbDiscard {
			latest = append(latest, e.Row)
		}
		listed = append(listed, fmt.Sprintf("%s (%s)", e.Row, description))
	}
	oneType := !slices.ContainsFunc(failed, func(e store.Entry) bool { return e.Type != failed[0].Type })
	if len(failed) > maxListedCandidates {
		listed = append(listed, fmt.Sprintf("and %d more", len(failed)-maxListedCandidates))
	} else if oneType && len(latest) == 1 {
		c.Key, c.Rows = "", latest
		return c, nil
	}
	return c, outrider.WithHint(
		errorf(ErrConflict, "nothing was changed, because the key %q does not identify one task to %s; its FAILED tasks are %s", c.Key, c.action, strings.Join(listed, ", ")),
		"choose one by its row ID: outrider "+c.action+" ID")
}

// hasSuccessor reports whether a newer task has the same type and key. Only outbox_tasks records
// that, so an adopted table is searched.
func (c directChange) hasSuccessor(ctx context.Context, failed store.Entry) (bool, error) {
	if failed.Task != nil && failed.Task.UniqueKey != "" {
		return isSuperseded(failed), nil
	}
	s := search{queries: c.service.Queries, params: store.ScanParams{Key: c.Key, Since: failed.CreatedAt, Limit: store.MaxRows}}
	if rowIDType(failed.Row) == "integer" {
		s.params.FromRow = failed.Row
	}
	for !s.done {
		tasks, err := s.next(ctx)
		if err != nil || slices.ContainsFunc(tasks, func(e store.Scanned) bool {
			return e.Row != failed.Row && e.Type == failed.Type && e.AggregateID == failed.AggregateID && e.State != store.Discarded
		}) {
			return err == nil, err
		}
	}
	return false, nil
}
