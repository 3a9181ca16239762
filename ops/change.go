package ops

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// ChangeRequest selects events for Retry or Skip. Set one of ID, Key and Rows.
type ChangeRequest struct {
	// ID is the event ID or row ID of a FAILED, waiting or scheduled event, or of an unfinished task.
	ID string `json:"id,omitempty"`
	// Key selects the FAILED event that blocks this key, or the one FAILED task that has it and no successor.
	Key string `json:"key,omitempty"`
	// Rows are the row IDs of at most store.MaxRows FAILED events.
	Rows []string `json:"rows,omitempty"`
	// Destination limits the change to one destination. Default: all.
	Destination string `json:"destination,omitempty"`
	// Reason is recorded in the audit log. It is optional.
	Reason string `json:"reason,omitempty"`
	// Total is the size of the whole selection if Rows is one batch of it. The
	// approval threshold applies to the total.
	Total int `json:"total,omitempty"`
	// AsPublished lets Skip write the published status to an adopted table whose mapping has no status.discarded.
	AsPublished bool `json:"as_published,omitempty"`
}

// ChangeResult is the result of Retry or Skip.
type ChangeResult struct {
	// Changed counts an event once for each destination. It can be positive with an error.
	Changed int `json:"changed"`
	// Audited is false if the ops tables are absent.
	Audited bool `json:"audited"`
	// Writes describes what Skip has changed in an adopted table.
	Writes string `json:"writes,omitempty"`
	// CancelRequested counts the running tasks whose cancellation is requested. They are not
	// in Changed, because their handlers can still succeed.
	CancelRequested int `json:"cancel_requested,omitempty"`
	// Note is Event.RedriveNote for the one task that Retry has changed.
	Note string `json:"note,omitempty"`
}

// Retry makes events due now, like store.Operator.Retry. Each destination's change
// commits with an audit entry. It also works without the ops tables. The error is
// ErrRefused if a redrive of the same events would require approval, and ErrConflict
// if the store cannot change a scheduled event, if the task's failure handler is running,
// or if the task still follows a batch.
func (s *Service) Retry(ctx context.Context, by Actor, r ChangeRequest) (ChangeResult, error) {
	return directChange{s, by, r, "retry", VerbRedrive, store.Operator.Retry}.run(ctx)
}

// Skip discards events, like store.Operator.Skip. It is audited like Retry. The
// error is ErrRefused if a discard of the same events would require approval. For a
// running task, it requests the cancellation, or returns ErrConflict if the table
// cannot store the request.
func (s *Service) Skip(ctx context.Context, by Actor, r ChangeRequest) (ChangeResult, error) {
	if err := s.cfg.optional.checkDiscard(r.AsPublished); err != nil {
		return ChangeResult{}, err
	}
	result, err := directChange{s, by, r, "skip", VerbDiscard, store.Operator.Skip}.run(ctx)
	if result.Changed > 0 {
		result.Writes = s.cfg.optional.discardWrites()
	}
	return result, err
}

// directChange is one call of Retry or Skip.
type directChange struct {
	service *Service
	by      Actor
	ChangeRequest

	action    string
	verb      Verb // the equivalent bulk operation
	unaudited func(store.Operator, context.Context, store.Target) (int, error)
}

func (c directChange) target() store.Target {
	return store.Target{Destination: c.Destination, ID: c.ID, Key: c.Key, Rows: c.Rows, Scheduled: c.ID != "", AsPublished: c.AsPublished}
}

func (c directChange) run(ctx context.Context) (ChangeResult, error) {
	if err := errors.Join(c.target().Check(), checkRequester(c.by, c.Reason)); err != nil {
		return ChangeResult{}, errorf(ErrInvalid, "%w", err)
	}
	c, err := c.byTaskKey(ctx)
	if err != nil {
		return ChangeResult{}, err
	}
	if c.service.cfg.Tasks && len(c.Rows) <= 1 && c.Total <= 1 {
		return c.runOnTask(ctx)
	}
	return c.runResolved(ctx)
}

// runResolved follows the checks of the request.
func (c directChange) runResolved(ctx context.Context) (ChangeResult, error) {
	audited, err := c.service.AuditLog.enabled(ctx)
	if err != nil {
		return ChangeResult{}, err
	}
	if !audited {
		return c.runUnaudited(ctx)
	}
	entries, err := c.candidates(ctx)
	if err != nil {
		return ChangeResult{}, err
	}
	policy, err := c.service.OperationPolicy(ctx)
	if errors.Is(err, ErrNoOpsTables) {
		policy, err = c.configuredPolicy(), nil
	}
	if err == nil && len(entries) > 0 {
		err = c.permit(policy, len(entries))
	}
	if err != nil {
		return ChangeResult{}, err
	}
	changed, err := c.apply(ctx, policy, entries)
	result := ChangeResult{Changed: changed, Audited: true}
	if err != nil || changed == len(entries) {
		return result, err
	}
	return c.handleUnchanged(ctx, policy, result)
}

func (c directChange) runUnaudited(ctx context.Context) (ChangeResult, error) {
	if err := c.permit(c.configuredPolicy(), len(c.Rows)); err != nil {
		return ChangeResult{}, err
	}
	changed, err := c.unaudited(c.service.cfg.store, ctx, c.target())
	if err != nil {
		return ChangeResult{Changed: changed}, unsupportedAsConflict(err)
	}
	return c.handleUnchanged(ctx, c.configuredPolicy(), ChangeResult{Changed: changed})
}

func (c directChange) configuredPolicy() OperationPolicy {
	if p := c.service.cfg.Policy; p != nil {
		return *p
	}
	return OperationPolicy{}
}

func (c directChange) permit(p OperationPolicy, events int) error {
	if !p.NeedsApproval(c.verb, int64(max(1, events, c.Total))) {
		return nil
	}
	return outrider.WithHint(errorf(ErrRefused, "%s is refused: the policy requires approval to %s this selection", c.action, c.verb),
		fmt.Sprintf("request it as an operation: outrider %s --where FILTER --dry-run", c.verb))
}

// candidates resolves the request. Apply checks the states again under its locks.
func (c directChange) candidates(ctx context.Context) ([]store.Entry, error) {
	if c.ID != "" {
		return c.unfinishedByID(ctx)
	}
	failed, err := c.scanFailed(ctx)
	if err != nil || c.Key == "" {
		return failed, err
	}
	return c.blockersAmong(ctx, failed)
}

// blockersAmong returns the entries that block the key, with one query for each destination.
func (c directChange) blockersAmong(ctx context.Context, failed []store.Entry) (heads []store.Entry, err error) {
	rows := map[string]string{}
	for _, e := range failed {
		if _, known := rows[e.Destination]; !known {
			if rows[e.Destination], err = c.service.cfg.store.BlockingRow(ctx, e.Destination, c.Key); err != nil {
				return nil, err
			}
		}
		if e.Row == rows[e.Destination] {
			heads = append(heads, e)
		}
	}
	return heads, nil
}

func (c directChange) unfinishedByID(ctx context.Context) ([]store.Entry, error) {
	events, err := c.service.cfg.store.Show(ctx, c.ID)
	var entries []store.Entry
	for _, d := range events {
		entries = append(entries, d.Entries...)
	}
	return slices.DeleteFunc(entries, func(e store.Entry) bool {
		return isFinished(e.State) || c.Destination != "" && c.Destination != e.Destination
	}), err
}

func (c directChange) scanFailed(ctx context.Context) ([]store.Entry, error) {
	p := store.ScanParams{Destination: c.Destination, States: []store.State{store.Failed}, Key: c.Key, Rows: c.Rows, Limit: store.MaxRows, Fresh: true}
	var entries []store.Entry
	// An empty list selects nothing, but a scan would treat it as no condition.
	for more := c.Key != "" || len(c.Rows) > 0; more; more = p.After != "" {
		page, err := c.service.cfg.store.Scan(ctx, p)
		if err != nil {
			return nil, err
		}
		for _, e := range page.Events {
			entries = append(entries, e.Entry)
		}
		p.After = page.Next
	}
	return entries, nil
}

// apply uses one transaction for each destination.
func (c directChange) apply(ctx context.Context, policy OperationPolicy, entries []store.Entry) (total int, _ error) {
	rows := map[string][]string{}
	for _, e := range entries {
		rows[e.Destination] = append(rows[e.Destination], e.Row)
	}
	for _, destination := range slices.Sorted(maps.Keys(rows)) {
		p := store.ApplyParams{Action: c.verb.action(), Destination: destination, Rows: rows[destination], Holds: holdsEntries(entries),
			Named: c.ID != "", Superseded: c.ID != "", Scheduled: c.ID != "", AsPublished: c.AsPublished}
		changed, err := c.service.cfg.store.Apply(ctx, p, func(ctx context.Context, tx outrider.Execer, changed []string) error {
			if len(changed) == 0 {
				return nil
			}
			if err := c.admit(ctx, tx, policy, len(entries)-total); err != nil {
				return err
			}
			return c.service.Append(ctx, tx, c.by, c.describe(destination, entries, changed))
		})
		if total += len(changed); err != nil {
			return total, unsupportedAsConflict(err)
		}
	}
	return total, nil
}

// describe summarizes the changed entries, which are in row order.
func (c directChange) describe(destination string, entries []store.Entry, changed []string) AuditRecord {
	r := AuditRecord{Action: c.action, Outcome: auditDone, Reason: c.Reason, Destination: destination,
		Count: int64(len(changed)), Total: int64(c.Total), Detail: "rows " + strings.Join(changed, ",")}
	switch {
	case c.ID != "":
		r.Filter = FilterTerm("id", c.ID)
	case c.Key != "":
		r.Filter = FilterTerm("key", c.Key)
	}
	for _, e := range entries {
		if e.Destination == destination && slices.Contains(changed, e.Row) {
			r.include(e)
		}
	}
	return r
}

// include extends the bounds by an event that follows the earlier ones in row order.
func (r *AuditRecord) include(e store.Entry) {
	if r.FirstRow == "" {
		r.FirstRow = e.Row
	}
	r.LastRow = e.Row
	if r.Oldest.IsZero() || e.CreatedAt.Before(r.Oldest) {
		r.Oldest = e.CreatedAt
	}
	if e.CreatedAt.After(r.Newest) {
		r.Newest = e.CreatedAt
	}
}
