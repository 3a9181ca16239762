package tasks

import (
	"database/sql"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// readFailedTasks tells the failure tasks among some claims whether their failed tasks have been superseded or canceled.
// A failure task can wait for an hour, in which the customer can pay again. Other tasks cost no statement.
func readFailedTasks(t *state.Tx, o *state.Outbox, claims []*claim) error {
	if !slices.ContainsFunc(claims, func(c *claim) bool { return c.failure != nil }) {
		return nil
	}
	var number int64
	if err := t.Row([]any{&number}, `select coalesce((select number from {sources} where source = ?), 0)`, o.Source); err != nil {
		return err
	}
	found := map[*claim]bool{}
	for _, c := range claims {
		if c.failure == nil {
			continue
		}
		if err := queueFailedTask(t, o, number, c.failure, func() { found[c] = true }); err != nil {
			return err
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, c := range claims {
		if c.failure == nil || c.failure.Key == "" || found[c] {
			continue
		}
		// A task with "once" keeps its key, so its replacement has taken its row and changed the ID.
		held, err := o.FailedKeys.IsHeld(t, strings.TrimSuffix(c.row.Record.Type, store.FailureSuffix), c.failure.Key)
		if err != nil {
			return err
		}
		c.failure.Superseded = held
	}
	return nil
}

// queueFailedTask queues a query that completes f, and calls found, if the failed task still has its row.
func queueFailedTask(t *state.Tx, o *state.Outbox, number int64, f *store.TaskFailure, found func()) error {
	named, args, err := o.Named(t, number, f.ID)
	if named == "" || err != nil {
		return err
	}
	return t.Queue(func(r *sql.Rows) error {
		found()
		return r.Scan(&f.Canceled, &f.Superseded)
	}, `select status = 'DISCARDED', `+o.FailedKeys.SupersededSQL()+` from `+o.Quoted+` where `+named+` order by id + 0`, args...)
}
