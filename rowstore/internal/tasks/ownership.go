package tasks

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// claim is a worker's state for one claimed task. It is the Driver of the store.Task.
type claim struct {
	row        state.Row
	group      string
	priority   int
	batch      string
	failure    *store.TaskFailure
	inTurn     bool   // it uses the turn of its type and group
	storedType string // that type, before an override; set with inTurn
	turnEnds   string // see turn.after
	slot       groupSlot
	reserved   reservation
	waiter     state.LockWaiter
	fence      any         // the value of ownership.fence while the worker owns the task: a string or an int64
	ambiguous  atomic.Bool // an outcome may have been committed
	abandoned  atomic.Bool // a call of End has returned without the result of its batch
	settled    atomic.Bool // a batch has committed an outcome
	completing atomic.Bool // Complete was called, and its transaction may be open
	replaced   atomic.Bool // Complete has found a replacement, and has released the row instead of finishing it

	start time.Time // see store.Task
	// These are the values of the attempts column; see claimRun.countAttempt.
	attemptsAtClaim, attemptsAtStart int

	delayedFailure atomic.Pointer[string] // the ID of its failure task; see Queue.AwaitsHandler

	batchCanceled  bool // when it was claimed
	lostConnection bool // see store.Task
	hadError       bool // the row had an error when it was claimed
	deferred       bool // the stored error is that of a deferral

	// These are set for a table without claimed_by; see queueCurrent.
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

// scanByRow returns the scan function of a query for the rows of some tasks, which selects mapping.Keys.Columns and then
// the fields of row that are in dest. It calls found for each claim of a row, which can have a lost one besides its current one.
func scanByRow[T any](m *mapping.Mapping, claims []*claim, found func(*claim, T), row *T, dest ...any) func(*sql.Rows) error {
	index, scanner := make(map[mapping.SortKey][]*claim, len(claims)), m.Keys.Scanner()
	for _, c := range claims {
		id := m.Keys.IDKey(c.row.Key)
		index[id] = append(index[id], c)
	}
	all := scanner.Dest(dest...)
	return func(r *sql.Rows) error {
		err := r.Scan(all...)
		for _, c := range index[m.Keys.IDKey(scanner.Key())] {
			found(c, *row)
		}
		return err
	}
}

// ownership checks whether a worker still owns a task.
type ownership struct {
	m *mapping.Mapping
	// skipLocked takes the lock that the writes to a claimed row need, so that they do not wait.
	skipLocked string
}

// newOwnership uses PostgreSQL's weaker row lock if no write deletes a row or changes a unique key. An open
// transaction that only refers to a task, through a foreign key, then delays neither its renewal nor its outcome.
func newOwnership(ctx context.Context, o *state.Outbox) (ownership, error) {
	w := ownership{o.Mapping, o.SkipLocked()}
	if o.Kind() != outrider.Postgres || o.Delivered != mapping.ByMark {
		return w, nil
	}
	indexes, err := sqldb.Indexes(o.DB.With(ctx), o.Dialect, o.Name)
	if !slices.ContainsFunc(indexes, func(x sqldb.Index) bool {
		return x.Unique && x.Where == "" && slices.ContainsFunc(x.Key, o.IsControlColumn)
	}) {
		w.skipLocked = ` for no key update skip locked`
	}
	return w, err
}

// replacedMark follows claimed_by in outbox_tasks if the application has replaced a running task. The row
// then holds the next run. A worker that does not know the mark loses its claim, so it cannot complete that run.
const replacedMark = state.ReplacedMark

// stoppedMark is a replacedMark that also asks the handler to stop, because the replaced task was being canceled.
const stoppedMark = replacedMark + replacedMark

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

// claimColumns has the columns from which a storedClaim is made.
type claimColumns struct {
	owner             sql.NullString
	number, claimedAt sql.NullInt64
	canceled          bool
}

// queueStored queues a query that calls found for those of some tasks whose rows are claimed. lock is a locking clause or "".
func (w ownership) queueStored(t *state.Tx, claims []*claim, lock string, found func(*claim, storedClaim)) error {
	m := w.m
	var row claimColumns
	columns, dest := m.Text(m.ClaimedBy), []any{&row.owner}
	if m.ClaimedBy == "" {
		columns, dest = w.fence()+`, `+m.Times.Micros(m.ClaimedAt), []any{&row.number, &row.claimedAt}
	}
	if m.NativeTasks {
		columns, dest = columns+`, cancel_requested_at is not null`, append(dest, &row.canceled)
	}
	scan := scanByRow(m, claims, func(c *claim, row claimColumns) {
		stored := storedClaim{fence: row.owner.String, canceled: row.canceled}
		if m.ClaimedBy == "" {
			stored.fence, stored.claimedAt = row.number.Int64, row.claimedAt.Int64
		} else if m.NativeTasks {
			stored.fence, stored.replaced = cutReplaced(row.owner.String)
		}
		found(c, stored)
	}, &row, dest...)
	in, args := m.Keys.In(keysOf(claims))
	return t.Queue(scan, `select `+m.Keys.Columns()+`, `+columns+` from `+m.ByID+` where `+m.Narrow(in, m.Where.Claimed)+lock, args...)
}

// queueFences queues the query that sets the fences of new claims, for a table without claimed_by.
func (w ownership) queueFences(t *state.Tx, claims []*claim) error {
	term := t.DB.Server.Term()
	return w.queueStored(t, claims, ``, func(c *claim, stored storedClaim) {
		c.fence, c.claimedAt, c.term = stored.fence, stored.claimedAt, term
	})
}

// queueCurrent is queueStored for the claims that the worker still owns. After a change of the server, another
// task can have the same row ID and version, so the time must match too. The random value of claimed_by
// needs no such check.
func (w ownership) queueCurrent(t *state.Tx, claims []*claim, lock string, found func(*claim, storedClaim)) error {
	return w.queueStored(t, claims, lock, func(c *claim, stored storedClaim) {
		if stored.fence == c.fence && (!c.term.Ended() || stored.claimedAt == c.claimedAt) {
			found(c, stored)
		}
	})
}

// owned returns the condition that a claim is current. Its argument is the claim's fence.
func (w ownership) owned() string { return w.m.Where.Claimed + ` and ` + w.fence() + ` = ?` }

// errLocked reports that the worker still owns a task, but cannot change it now.
var errLocked = errors.New("another transaction has locked the task's row")

// whySkipped returns a reason for each of some claims that SKIP LOCKED did not find current: errLocked,
// store.ErrCompleted if the handler's transaction has ended the claim, or store.ErrFenced.
func (w ownership) whySkipped(t *state.Tx, claims []*claim) (map[*claim]error, error) {
	reasons := make(map[*claim]error, len(claims))
	if len(claims) == 0 {
		return reasons, nil
	}
	locked, uncompleted := map[*claim]bool{}, map[*claim]bool{}
	if err := w.queueCurrent(t, claims, ``, func(c *claim, _ storedClaim) { locked[c] = true }); err != nil {
		return nil, err
	}
	if err := cmp.Or(w.queueUncompleted(t, claims, func(c *claim) { uncompleted[c] = true }), t.Flush()); err != nil {
		return nil, err
	}
	for _, c := range claims {
		switch {
		case locked[c]:
			reasons[c] = errLocked
		case c.completing.Load() && (c.replaced.Load() || !uncompleted[c]): // a replaced row describes another run
			reasons[c] = store.ErrCompleted
		default:
			reasons[c] = store.ErrFenced
		}
	}
	return reasons, nil
}

// queueUncompleted queues a query that calls found for the tasks that were not completed under their claims.
// A deleted row counts as completed, and so does a completed row that does not record its worker.
func (w ownership) queueUncompleted(t *state.Tx, claims []*claim, found func(*claim)) error {
	m := w.m
	type completion struct {
		done  bool
		owner sql.NullString
	}
	var row completion
	_, overwritten := m.Spec.OnDelivery[m.ClaimedBy]
	scan := scanByRow(m, claims, func(c *claim, row completion) {
		if !row.done || m.ClaimedBy != "" && !overwritten && c.fence != row.owner.String {
			found(c)
		}
	}, &row, &row.done, &row.owner)
	in, args := m.Keys.In(keysOf(claims))
	return t.Queue(scan, `select `+m.Keys.Columns()+`, case when `+m.Where.StatusIs(m.Status.Published)+` then 1 else 0 end, `+m.Text(m.ClaimedBy)+` from `+m.ByID+` where `+in, args...)
}
