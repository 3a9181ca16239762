package tasks

import (
	"database/sql"
	"errors"
	"strings"
	"sync/atomic"

	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// claim is a worker's state for one claimed task. It is the Driver of the store.Task.
type claim struct {
	row        state.Row
	group      string
	slot       groupSlot
	fence      any         // the value of ownership.fence while the worker owns the task: a string or an int64
	ambiguous  atomic.Bool // an outcome may have been committed
	abandoned  atomic.Bool // a call of End has returned without the result of its batch
	settled    atomic.Bool // a batch has committed an outcome
	completing atomic.Bool // Complete was called, and its transaction may be open
	replaced   atomic.Bool // Complete has found a replacement, and has released the row instead of finishing it

	// These are set for a table without claimed_by; see current.
	term      *dbserver.Term
	claimedAt int64

	content atomic.Pointer[content] // after the worker's last write; nil unless changes are tracked
}

func claimOf(task *store.Task) (*claim, error) {
	if c, ok := task.Driver.(*claim); ok {
		return c, nil
	}
	return nil, errors.New("rowstore: the task belongs to another store")
}

func (c *claim) keys() []mapping.SortKey { return []mapping.SortKey{c.row.Key} }

func keysOf(claims []*claim) []mapping.SortKey {
	keys := make([]mapping.SortKey, len(claims))
	for i, c := range claims {
		keys[i] = c.row.Key
	}
	return keys
}

// ownership checks whether a worker still owns a task.
type ownership struct {
	m        *mapping.Mapping
	steering *state.Steering
}

// replacedMark follows claimed_by in outbox_tasks if the application has replaced a running task. The row
// then holds the next run. A worker that does not know the mark loses its claim, so it cannot complete that run.
const replacedMark = "+"

func cutReplaced(claimedBy string) (fence string, replaced bool) {
	fence = strings.TrimRight(claimedBy, replacedMark)
	return fence, fence != claimedBy
}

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

// storedClaim is the claim that a row records.
type storedClaim struct {
	fence     any
	claimedAt int64
	replaced  bool
	canceled  bool // its cancellation is requested
}

// read returns the stored claims of those of some tasks that are claimed, by mapping.Keys.IDKey. lock is a locking clause or "".
func (w ownership) read(t *state.Tx, claims []*claim, lock string) (map[mapping.SortKey]storedClaim, error) {
	m := w.m
	var owner sql.NullString
	var number, claimedAt sql.NullInt64
	found, scanner := make(map[mapping.SortKey]storedClaim, len(claims)), m.Keys.Scanner()
	columns, dest := m.Text(m.ClaimedBy), scanner.Dest(&owner)
	if m.ClaimedBy == "" {
		columns, dest = w.fence()+`, `+m.Times.Micros(m.ClaimedAt), scanner.Dest(&number, &claimedAt)
	}
	var canceled bool
	if w.steering.Detected() {
		columns, dest = columns+`, cancel_requested_at is not null`, append(dest, &canceled)
	}
	in, args := m.Keys.In(keysOf(claims))
	err := t.Rows(func(r *sql.Rows) error {
		err := r.Scan(dest...)
		stored := storedClaim{fence: owner.String, canceled: canceled}
		if m.ClaimedBy == "" {
			stored.fence, stored.claimedAt = number.Int64, claimedAt.Int64
		} else if m.NativeTasks {
			stored.fence, stored.replaced = cutReplaced(owner.String)
		}
		found[m.Keys.IDKey(scanner.Key())] = stored
		return err
	}, `select `+m.Keys.Columns()+`, `+columns+` from `+m.ByID+` where `+m.Narrow(in, m.Where.Claimed)+lock, args...)
	return found, err
}

// readFences sets the fences of new claims, for a table without claimed_by.
func (w ownership) readFences(t *state.Tx, claims []*claim) error {
	found, err := w.read(t, claims, ``)
	for _, c := range claims {
		stored := found[w.m.Keys.IDKey(c.row.Key)]
		c.fence, c.claimedAt, c.term = stored.fence, stored.claimedAt, t.DB.Server.Term()
	}
	return err
}

// current returns those of some claims that the worker still owns. After a change of the server, another
// task can have the same row ID and version, so the time must match too. The random value of claimed_by
// needs no such check.
func (w ownership) current(t *state.Tx, claims []*claim, lock string) (map[*claim]*storedClaim, error) {
	found, err := w.read(t, claims, lock)
	owned := make(map[*claim]*storedClaim, len(claims))
	for _, c := range claims {
		stored, claimed := found[w.m.Keys.IDKey(c.row.Key)]
		if claimed && stored.fence == c.fence && (!c.term.Ended() || stored.claimedAt == c.claimedAt) {
			owned[c] = &stored
		}
	}
	return owned, err
}

// owned returns the condition that a claim is current. Its argument is the claim's fence.
func (w ownership) owned() string { return w.m.Where.Claimed + ` and ` + w.fence() + ` = ?` }

// whyLost returns store.ErrCompleted if the handler's transaction has ended a claim that is no
// longer current, and otherwise store.ErrFenced.
func (w ownership) whyLost(t *state.Tx, c *claim) (reason, err error) {
	if !c.completing.Load() {
		return store.ErrFenced, nil
	}
	if c.replaced.Load() { // the row now describes another run
		return store.ErrCompleted, nil
	}
	m := w.m
	in, args := m.Keys.In(c.keys())
	foreign := `not (` + m.Where.StatusIs(m.Status.Published) + `)` // a deleted row counts as completed
	if m.ClaimedBy != "" {
		foreign, args = foreign+` or coalesce(`+m.Quote(m.ClaimedBy)+`, '') <> ?`, append(args, c.fence)
	}
	var n int
	err = t.Row([]any{&n}, `select count(*) from `+m.ByID+` where `+in+` and (`+foreign+`)`, args...)
	if n == 0 {
		return store.ErrCompleted, err
	}
	return store.ErrFenced, err
}
