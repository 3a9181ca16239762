// Package query answers the questions of operators: status, lists, scans, failure counts, diagnosis
// and previews. It changes no event. entry.go derives the state that is shown for a row, and
// search.go finds rows by state, key and time.
package query

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/rowstore/internal/history"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/partition"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/store"
)

// Timeout limits one call that an operator makes.
var Timeout = ctxtime.Limit(10 * time.Second)

// scanTimeout replaces Timeout for a call that can read the whole table.
const scanTimeout = time.Minute

// countCap is the largest number of rows that are counted one by one.
const countCap = 10_000

// Inspector reads the state of one table. It is safe for concurrent use.
type Inspector struct {
	o          *state.Outbox
	survey     *tablecheck.Survey
	partitions *partition.Manager
	records    *history.Records
	reuse      *history.Reuse
	requeues   *history.Requeues
}

// New returns the Inspector of a table.
func New(o *state.Outbox, survey *tablecheck.Survey, partitions *partition.Manager, records *history.Records, reuse *history.Reuse, requeues *history.Requeues) *Inspector {
	return &Inspector{o, survey, partitions, records, reuse, requeues}
}

// wrap adds the operation and the driver's hint to an error, which may be nil.
func (in *Inspector) wrap(operation string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("rowstore: %s: %w", operation, in.o.DB.Explain(in.survey.Scans.Explain(err)))
}

// limit bounds a call that searches by status. scans is true if it can read all rows in spite of an index on that.
func (in *Inspector) limit(ctx context.Context, scans bool) (context.Context, context.CancelFunc) {
	if scans || in.survey.Scans.Slow() {
		return context.WithTimeout(ctx, scanTimeout)
	}
	return context.WithTimeout(ctx, Timeout)
}

// Show implements store.Inspector.
func (in *Inspector) Show(ctx context.Context, id string) ([]store.Detail, error) {
	ctx, cancel := in.limit(ctx, false)
	defer cancel()
	s, err := in.snapshot(ctx)
	if err != nil {
		return nil, in.wrap("show "+id, err)
	}
	o := in.o
	s.taskColumns = findTaskColumns(o, true)
	where, args, err := o.Named(o.DB.With(ctx), s.number, id)
	if where == "" {
		return nil, in.wrap("show "+id, err)
	}
	rows, err := s.entries(ctx, o.Records.Full, o.Quoted+o.Records.Join+` where `+where+` order by `+o.Qualified(o.ID)+` limit 100`,
		append([]any{mapping.AnySize}, args...)...)
	if err != nil {
		return nil, in.wrap("show "+id, err)
	}
	var orphans []mapping.SortKey
	if slices.ContainsFunc(rows, func(r entryRow) bool { return r.entry.State == store.InHand }) {
		if orphans, err = findOrphans(ctx, s); err != nil {
			return nil, in.wrap("show "+id, err)
		}
	}
	details := make([]store.Detail, len(rows))
	for i := range rows {
		if rows[i].entry.State == store.InHand && slices.Contains(orphans, rows[i].Key) {
			rows[i].entry.Reason = store.ReasonClaimNeverExpires
		}
		details[i] = store.Detail{Record: rows[i].Record, Entries: []store.Entry{rows[i].entry}}
	}
	return details, nil
}

// FindRows implements store.SQLStore.
func (in *Inspector) FindRows(ctx context.Context, ids []string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	s, err := in.snapshot(ctx)
	if err != nil {
		return nil, in.wrap("find rows", err)
	}
	o := in.o
	where, args, err := o.Named(o.DB.With(ctx), s.number, ids...)
	if where == "" {
		return nil, in.wrap("find rows", err)
	}
	keys, err := o.Keys.Select(o.DB.With(ctx), o.Quoted+` where `+where, args...)
	return o.Keys.RowIDs(keys), in.wrap("find rows", err)
}

// BlockingRow implements store.SQLStore.
func (in *Inspector) BlockingRow(ctx context.Context, _, key string) (string, error) {
	var head []byte
	err := in.o.DB.Row(ctx, []any{&head}, `
		select row_id from {exceptions} where source = ? and live = 1 and holds = 1 and event_key = ? order by row_id limit 1`,
		in.o.Source, []byte(key))
	if errors.Is(err, sql.ErrNoRows) {
		return "", nil
	} else if err != nil {
		return "", in.wrap("find the event that blocks a key", err)
	}
	return in.o.Keys.RowID(mapping.SortKey(head)), nil
}

// RegisteredName returns the destination that the first relay or task queue registered for the
// table, or "" if there was none.
func (in *Inspector) RegisteredName(ctx context.Context) (name string, err error) {
	err = in.o.DB.Row(ctx, []any{&name}, `select coalesce(max(destination), '') from {sources} where source = ?`, in.o.Source)
	if err != nil {
		return "", in.wrap("read the registered name", err)
	}
	return name, nil
}

// DiscardWrites describes what discarding an event or task changes in the application's table. It
// is empty for Outrider's own tables, and if the table is not changed.
func (in *Inspector) DiscardWrites() string {
	t := in.o.Table
	switch {
	case t.Builtin || t.Delivered == mapping.ByNote:
		return ""
	case t.Delivered == mapping.ByDelete:
		return "a discard deletes the row from table " + t.Name + ", and it cannot be restored"
	}
	var writes []string
	if t.Status != nil {
		writes = append(writes, t.Status.Column+" to "+t.Status.Discarded)
	}
	if t.PublishedAt != "" {
		writes = append(writes, t.PublishedAt+" to the current time")
	}
	text := "a discard sets " + strings.Join(writes, " and ") + " in table " + t.Name
	switch {
	case t.DiscardNeedsConsent():
		return "the mapping has no status.discarded, so only with --as-published, " + text
	case t.Status == nil:
		return text + ", so the application's queries count the row as delivered; to prevent that, map a status column with status.discarded"
	}
	return text
}
