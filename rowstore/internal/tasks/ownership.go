package tasks

import (
	"errors"
	"sync/atomic"

	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// claim is a worker's state for one claimed task. It is the Driver of the store.Task.
type claim struct {
	row        state.Row
	fence      any         // the value of ownership.fence while the worker owns the task: a string or an int64
	ambiguous  bool        // an outcome may have been committed
	completing atomic.Bool // Complete was called, and its transaction may be open

	// These are set for a table without claimed_by; see checkServer.
	term      *dbserver.Term
	claimedAt int64

	content atomic.Pointer[content] // after the worker's last write; nil unless changes are tracked
	changed []state.ChangedRow      // set if the last outcome was a success for outdated content
}

func claimOf(task *store.Task) (*claim, error) {
	if c, ok := task.Driver.(*claim); ok {
		return c, nil
	}
	return nil, errors.New("rowstore: the task belongs to another store")
}

func (c *claim) keys() []mapping.SortKey { return []mapping.SortKey{c.row.Key} }

// ownership checks whether a worker still owns a task.
type ownership struct{ m *mapping.Mapping }

// fence returns the expression that differs between any two claims of a row.
func (w ownership) fence() string {
	switch m := w.m; {
	case m.ClaimedBy != "":
		return m.Quote(m.ClaimedBy)
	case m.Version != "":
		return m.Number(m.Version)
	default:
		return m.Times.Micros(m.ClaimedAt)
	}
}

// readFence sets the fence of a new claim, for a table without claimed_by.
func (w ownership) readFence(t *state.Tx, c *claim) error {
	var fence int64
	in, args := w.m.Keys.In(c.keys())
	err := t.Row([]any{&fence, &c.claimedAt}, `select `+w.fence()+`, `+w.m.Times.Micros(w.m.ClaimedAt)+` from `+w.m.ByID+` where `+in, args...)
	c.fence, c.term = fence, t.DB.Server.Term()
	return err
}

// checkServer returns an error if the server has changed and lacks the claim. Another task can then
// have the same row ID and version. The random value of claimed_by needs no such check.
func (w ownership) checkServer(t *state.Tx, c *claim) error {
	if !c.term.Ended() {
		return nil
	}
	in, args := w.m.Keys.In(c.keys())
	found, err := w.m.Keys.Select(t, w.m.ByID+` where `+in+` and `+w.m.Times.Micros(w.m.ClaimedAt)+` = ?`, append(args, c.claimedAt)...)
	if err != nil || len(found) > 0 {
		return err
	}
	return w.whyLost(t, c)
}

// owned returns the condition that a claim is current. Its argument is the claim's fence.
func (w ownership) owned() string { return w.m.Where.Claimed + ` and ` + w.fence() + ` = ?` }

// whyLost returns store.ErrCompleted if the handler's transaction has ended a claim that is no
// longer current, and otherwise store.ErrFenced.
func (w ownership) whyLost(t *state.Tx, c *claim) error {
	if !c.completing.Load() {
		return store.ErrFenced
	}
	m := w.m
	in, args := m.Keys.In(c.keys())
	foreign := `not (` + m.Where.StatusIs(m.Status.Published) + `)` // a deleted row counts as completed
	if m.ClaimedBy != "" {
		foreign, args = foreign+` or coalesce(`+m.Quote(m.ClaimedBy)+`, '') <> ?`, append(args, c.fence)
	}
	var n int
	err := t.Row([]any{&n}, `select count(*) from `+m.ByID+` where `+in+` and (`+foreign+`)`, args...)
	if err == nil && n == 0 {
		return store.ErrCompleted
	}
	return errors.Join(store.ErrFenced, err)
}
