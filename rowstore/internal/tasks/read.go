package tasks

import (
	"database/sql"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/rowstore/internal/history"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/sink"
)

// lostConnectionError begins the stored error of a task whose endpoint closed the connection without a response.
const lostConnectionError = string(sink.ClassUnreachable) + ": " + cause.ConnectionLost

// taskReader scans tasks with their content. The placeholder in its Columns takes mapping.AnySize.
type taskReader struct {
	*state.SendReader
	m         *mapping.Mapping
	group     string
	priority  int
	lastError sql.NullString
	failedKey sql.NullString // of a task that runs while another one holds its key
	batch     sql.NullString
	failure   []byte
}

// nativeColumns are the columns that a taskReader reads only from outbox_tasks.
const nativeColumns = `, group_key, priority, ` + state.FailedKeyColumn + `, batch, ` + state.FailureColumn

func newTaskReader(o *state.Outbox) *taskReader {
	r := &taskReader{SendReader: o.NewSendReader(), m: o.Mapping}
	r.Also(`, `+o.Text(o.Error), &r.lastError)
	if o.NativeTasks {
		r.Also(nativeColumns, &r.group, &r.priority, &r.failedKey, &r.batch, &r.failure)
	}
	return r
}

func (r *taskReader) scan(row mapping.RowScanner) (*claim, error) {
	c := &claim{}
	err := r.Scan(row, &c.row)
	lastError := state.StoredText(r.m, r.m.Error, r.lastError.String)
	c.group, c.priority, c.batch = r.group, r.priority, r.batch.String
	if r.failure != nil && json.Unmarshal(r.failure, &c.failure) != nil {
		c.failure = nil // its handler rejects it
	}
	if r.failedKey.Valid {
		c.row.Record.AggregateID = r.failedKey.String
	}
	c.lostConnection = strings.HasPrefix(lastError, lostConnectionError)
	c.hadError = lastError != ""
	c.deferred = strings.HasPrefix(lastError, state.ClassDeferred+": ")
	return c, err
}

// lockedColumns lists the columns of outbox_tasks that a subquery must provide for a taskReader.
func lockedColumns(o *state.Outbox) string {
	return o.Records.Inputs + `, error` + nativeColumns
}

// lockingFirst locks and reads the first unlocked rows of outbox_tasks. from is the part of the query between FROM and LIMIT.
func lockingFirst(t *claimTx, o *state.Outbox, from string, args []any) lookup[*claim] {
	from += ` limit ?` + o.SkipLocked()
	if o.Records.Join != `` { // the join must follow the lock, which can return a newer version of the row
		from = `(select ` + lockedColumns(o) + ` from ` + from + `) locked` + o.Records.Join
	}
	return readingLocked(t, o, from, args)
}

// readingLocked reads the tasks that a query locks. from is the part that follows FROM.
func readingLocked(t *claimTx, o *state.Outbox, from string, args []any) lookup[*claim] {
	reader := sharedIn(t, "reader", func() *taskReader { return newTaskReader(o) })
	return lookup[*claim]{query: `select ` + reader.Columns + ` from ` + from, args: append([]any{mapping.AnySize}, args...), scan: reader.scan, locksTasks: true}
}

// read returns the selected tasks in order, and applies their overrides. It rejects those that are unreadable.
func (c *claimer) read(t *claimTx, found selection) (claims []*claim, err error) {
	if len(found.keys) == 0 {
		return nil, nil
	}
	o, claims, lastFlag := c.o, found.claims, mapping.SortKey(t.lastFlag)
	if claims == nil {
		if claims, lastFlag, err = c.readByKey(t.Tx, found.keys); err != nil {
			return nil, err
		}
	}
	rows := make(map[mapping.SortKey]*state.Row, len(claims))
	for _, claimed := range claims {
		rows[claimed.row.Key] = &claimed.row
	}
	if err = o.Evaluate(t, rows); err == nil {
		within := func(f func(*state.Tx) error) error { return f(t.Tx) }
		err = c.reuse.Check(rows, within, within)
	}
	if errors.Is(err, history.ErrRenumbered) {
		return c.read(t, selection{keys: found.keys})
	}
	claims = slices.DeleteFunc(claims, func(c *claim) bool { return rows[c.row.Key] == nil })
	var flagged []*state.Row
	for _, claimed := range claims {
		if claimed.row.Key <= lastFlag {
			flagged = append(flagged, &claimed.row)
		}
	}
	if err == nil && len(flagged) > 0 {
		err = o.Flags.Apply(t.Tx, flagged...)
	}
	if err != nil {
		return nil, err
	}
	for _, claimed := range claims {
		if claimed.row.Unreadable != nil {
			t.Rejected.Add(claimed.row.Key, claimed.row.Unreadable)
			err = claimed.row.Unreadable
		}
	}
	return claims, err
}

func (c *claimer) readByKey(t *state.Tx, keys []mapping.SortKey) (claims []*claim, lastFlag mapping.SortKey, err error) {
	o, reader, found := c.o, newTaskReader(c.o), make(map[mapping.SortKey]*claim, len(keys))
	in, args := o.Keys.In(keys)
	err = t.Rows(func(r *sql.Rows) error {
		next, err := reader.scan(r)
		found[next.row.Key] = next
		return err
	}, `select `+reader.Columns+` from `+o.ByID+o.Records.Join+` where `+in, append([]any{mapping.AnySize}, args...)...)
	for _, key := range keys {
		if found[key] != nil {
			claims = append(claims, found[key])
		}
	}
	return claims, reader.LastFlag(), err
}
