package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// Tasks are the table's rows as slow work: handed out one by one in short transactions,
// nothing of the database held meanwhile. The mapping needs status with publishing and
// failed, claimed_at and attempts.
//
// claimed_at is written when a task is taken, and again when it has failed: without
// next_attempt, the rest until its next try counts from there. With claimed_by, which then
// tells whose a task is, it is also what Renew writes. Without, a worker has StuckAfter for a
// task, and the version, or else claimed_at, tells whether others have changed it meanwhile:
// that is not written over.
type Tasks struct {
	st          *Store
	rest        time.Duration
	destination string
	scanner
	since string // the column that says when a pending task was tried last, or is due

	isolation *taskIsolation
	excluded  *[]place  // set in the copy that nextUsable makes; a pointer keeps Tasks comparable
	except    *[]string // types to leave out; set in the copy that exceptTypes makes
}

var _ store.Tasks = (*Tasks)(nil)

// ClassDeferred is the class of an outcome that postpones a task because its handler is busy or
// unavailable. It is recorded like a failure, but its delay can be shorter than the retry delay.
const ClassDeferred = "deferred"

// Tasks hands out the table's rows for a destination. rest is how long a task that has
// failed is left alone, at least.
func (s *Store) Tasks(ctx context.Context, destination string, rest time.Duration) (*Tasks, error) {
	e := s.events
	q := &Tasks{st: s, destination: destination, rest: rest, scanner: scanner{events: e}, since: e.NextAttempt, isolation: &taskIsolation{}}
	if q.since == "" {
		q.since = e.ClaimedAt
	}
	var missing []string
	for _, need := range []struct {
		what  string
		there bool
	}{
		{"status.publishing", e.marks()}, {"status.failed", e.says(e.failedWord())}, {"claimed_at", e.ClaimedAt != ""}, {"attempts", e.Attempts != ""},
	} {
		if !need.there {
			missing = append(missing, need.what)
		}
	}
	if len(missing) > 0 {
		return nil, outrider.WithHint(fmt.Errorf("rowstore: table %s: tasks need %s", e.Name, strings.Join(missing, ", ")), "add these columns and status values to the table mapping")
	}
	err := s.write(ctx, func(t *tx) (err error) {
		q.number, err = e.introduce(t, store.Destination{Name: destination, FromEarliest: true})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("rowstore: tasks: %w", err)
	}
	return q, nil
}

// hold is how a worker's task is told from everybody else's.
type hold struct {
	row        row
	fence      any         // what the row has for as long as it is this worker's; see Tasks.mine
	unsure     bool        // its end may have been written
	completing atomic.Bool // Complete was called, and its transaction may be open

	content string       // on SQLite, the text of the row's fingerprint
	changed []changedRow // set if the last outcome was a success for outdated content

	renewed atomic.Pointer[taskContent] // the content after the last renewal
}

func (h *hold) ids() []place { return []place{h.row.at} }

func held(t *store.Task) (*hold, error) {
	if h, ok := t.Driver.(*hold); ok {
		return h, nil
	}
	return nil, errors.New("rowstore: the task belongs to another store")
}

// Take implements store.Tasks.
func (q *Tasks) Take(ctx context.Context, p store.TakeParams) (*store.Task, time.Duration, error) {
	if fixed, ok := strings.CutPrefix(q.Type, "="); p.Type != "" && (ok || q.Type == "") {
		if fixed != p.Type {
			return nil, 0, nil
		}
		p.Type = ""
	}
	if q = q.exceptTypes(p); q == nil {
		return nil, 0, nil
	}
	q.recheck(ctx)
	for {
		task, later, isolated, err := q.takeNext(ctx, p)
		if !isolated {
			return task, later, err
		}
	}
}

// takeNext claims the next task, or isolates it if it cannot be claimed.
func (q *Tasks) takeNext(ctx context.Context, p store.TakeParams) (task *store.Task, later time.Duration, isolated bool, err error) {
	err = q.st.writeIsolating(ctx, q.st.db, func(t *tx) error {
		task = nil
		if isolated = q.rejectedClaim(t); isolated {
			return nil
		}
		began := time.Now()
		turn, err := q.turn(t, p.Rates)
		if later = turn.after - ahead; err != nil || later > 0 {
			return err
		}
		id, again, err := q.nextUsable(t, p.Type)
		if err != nil || id == "" {
			return err
		}
		if turn, err = q.reserve(t, p.Rates); err != nil {
			return err
		}
		if later = turn.after - ahead; later > 0 {
			return nil // others were quicker
		}
		h, err := q.take(t, id, again)
		if t.rejected.has(id) {
			return errRestart // also returns the reservation
		}
		if err == nil {
			err = q.readClaimed(t, h)
		}
		if err != nil {
			return err
		}
		task = &store.Task{Record: &h.row.rec, Again: again, Start: turn.at, Until: began.Add(q.StuckAfter), Driver: h}
		return nil
	})
	if err != nil {
		return nil, 0, false, fmt.Errorf("rowstore: claim a task: %w", explainLargeObject(err))
	}
	return task, max(0, later), isolated, nil
}

// next finds the task that comes next, and locks it. Each of the three ways to be due is a
// range of an index on status and since, with the type between them where one is asked for:
// as one condition they would be a sort of all rows. again: its worker has died.
func (q *Tasks) next(t *tx, kind string) (id place, again bool, err error) {
	if len(q.ClaimOrder) > 0 {
		return q.nextClaim(t, kind)
	}
	since := q.table + `.` + q.col(q.since)
	never := since + `, `
	if q.kind == outrider.MySQL { // it would sort them all, since it does not see that they are equal; PostgreSQL would without it
		never = ``
	}
	of, args := q.ofType(kind)
	id, _, err = q.lockPending(t, never, of+` and `+since+` is null`, args...)
	if err != nil || id != "" {
		return id, false, err
	}
	id, tried, err := q.lockPending(t, q.sortBy(q.since)+`, `, of+` and `+q.compareTime(q.since, `<=`, `?`), append(args, -storekit.CeilMicros(q.restFrom()))...)
	if err != nil {
		return "", false, err
	}
	left, claimed, err := q.first(t, q.ClaimedAt, q.sortBy(q.ClaimedAt)+`, `, q.hand+of+` and `+q.compareTime(q.ClaimedAt, `<=`, `?`), append(args, -storekit.CeilMicros(q.StuckAfter))...)
	if err != nil || left == "" || id != "" && tried <= claimed {
		return id, false, err
	}
	return left, true, nil
}

// ofType is the end of a condition for tasks of a type; "": of all.
func (q *Tasks) ofType(kind string) (where string, args []any) {
	where, args = q.notExcluded()
	if kind == "" {
		return q.notExcepted(where, args)
	}
	return where + ` and ` + q.table + `.` + q.col(q.Type) + ` = ?`, append(args, kind)
}

// restFrom is how long before now a try may have been for the next to be due.
func (q *Tasks) restFrom() time.Duration {
	if q.NextAttempt != "" {
		return 0
	}
	return q.rest
}

// first locks the first row of some that nobody else has locked, and gives the time in a
// column of it.
func (q *Tasks) first(t *tx, column, order, where string, args ...any) (id place, at int64, err error) {
	p := q.placeDest()
	var micros sql.NullInt64
	err = t.row(append(p.dest(), &micros), `select `+q.places()+`, `+q.micros(q.columns[column])+` from `+q.events.scan+` where `+where+`
		order by `+order+q.inOrder()+` limit 1`+q.skip, args...)
	if errors.Is(err, sql.ErrNoRows) {
		return "", 0, nil
	}
	if err != nil {
		return "", 0, err
	}
	return p.place(), micros.Int64, nil
}

// take reads a task and marks it. Where failures are counted, that its last worker has died is
// one; where claims are, this is one more.
func (q *Tasks) take(t *tx, id place, again bool) (*hold, error) {
	h := &hold{}
	in, list := q.in([]place{id})
	if err := q.readTask(t, id, &h.row); err != nil {
		return nil, err
	}
	if err := h.row.unreadable; err != nil {
		t.rejected.add(id, err)
		return nil, err
	}
	var c change
	q.status(&c, q.Status.Publishing)
	c.add(q.col(q.ClaimedAt) + ` = ` + q.at(q.ClaimedAt, `0`))
	rec := &h.row.rec
	counted := rec.Attempts
	rec.Attempts++
	if q.AttemptsCount == "claims" {
		counted++
	} else if again {
		counted++
		rec.Attempts++
	}
	c.add(q.col(q.Attempts)+` = ?`, q.fitAttempts(counted)) // somebody may have written as many
	if q.ClaimedBy != "" {
		me := by(rand.Int64N(1e10)) // of 20 characters at most
		h.fence = me
		c.add(q.col(q.ClaimedBy)+` = ?`, me)
		return h, q.update(t, h.ids(), c, `1 = 1`, nil)
	}
	if err := q.update(t, h.ids(), c, `1 = 1`, nil); err != nil {
		return nil, err
	}
	var fence int64
	err := t.row([]any{&fence}, `select `+q.fence()+` from `+q.byID+` where `+in, list...)
	h.fence = fence
	return h, err
}

// readTask reads a task and applies its override.
func (q *Tasks) readTask(t *tx, id place, task *row) error {
	var lastFlag []byte
	in, args := q.in([]place{id})
	columns, to := q.deliveryReader(&lastFlag)
	err := t.rows(func(r *sql.Rows) error { return to.scan(r, task) },
		`select `+columns+` from `+q.byID+q.once+` where `+in, append([]any{everything}, args...)...)
	if err == nil {
		within := func(f func(*tx) error) error { return f(t) }
		err = q.st.checkReuse(map[place]*row{id: task}, within, within)
	}
	if errors.Is(err, errRenumbered) {
		return q.readTask(t, id, task)
	}
	if err != nil || id > place(lastFlag) {
		return err
	}
	return q.applyOverrides(t, task)
}

// fence is what no two holds of a row have in common.
func (q *Tasks) fence() string {
	switch {
	case q.ClaimedBy != "":
		return q.col(q.ClaimedBy)
	case q.Version != "":
		return q.version()
	}
	return q.micros(q.columns[q.ClaimedAt])
}

// mine is the condition that a task is still its worker's.
func (q *Tasks) mine(h *hold) (string, []any) {
	return q.hand + ` and ` + q.fence() + ` = ?`, []any{h.fence}
}

// Renew implements store.Tasks.
func (q *Tasks) Renew(ctx context.Context, task *store.Task) (time.Time, error) {
	h, err := held(task)
	if err != nil || q.ClaimedBy == "" {
		return task.Until, err
	}
	began, until := time.Now(), time.Time{}
	err = q.st.aside.write(ctx, func(t *tx) error {
		in, args := q.in(h.ids())
		mine, more := q.mine(h)
		found := func(lock string) error {
			var n int
			return t.row([]any{&n}, `select 1 from `+q.byID+` where `+q.those(in, mine)+lock, slices.Concat(args, more)...)
		}
		err := found(q.skip)
		if errors.Is(err, sql.ErrNoRows) {
			if err = found(``); errors.Is(err, sql.ErrNoRows) {
				return q.lost(t, h)
			}
			if h.completing.Load() {
				until = began.Add(q.StuckAfter) // until its transaction ends nobody takes it
			}
			return err
		}
		if err != nil {
			return err
		}
		h.completing.Store(false) // it was rolled back
		until = began.Add(q.StuckAfter)
		var c change
		c.add(q.col(q.ClaimedAt) + ` = ` + q.at(q.ClaimedAt, `0`))
		return q.renewKeepingContent(t, h, func() error { return q.update(t, h.ids(), c, mine, more) })
	})
	if err != nil {
		return time.Time{}, fmt.Errorf("rowstore: renew task %s: %w", task.Row, err)
	}
	return until, nil
}

// lost says why a task is not its worker's any more.
func (q *Tasks) lost(t *tx, h *hold) error {
	if !h.completing.Load() {
		return store.ErrFenced
	}
	in, args := q.in(h.ids())
	done := `not (` + q.is(q.Status.Published) + `)` // a row that is gone was deleted by it
	if q.ClaimedBy != "" {
		done += ` or coalesce(` + q.col(q.ClaimedBy) + `, '') <> ?`
		args = append(args, h.fence)
	}
	var others int
	err := t.row([]any{&others}, `select count(*) from `+q.byID+` where `+in+` and (`+done+`)`, args...)
	if err == nil && others == 0 {
		return store.ErrCompleted
	}
	return errors.Join(store.ErrFenced, err)
}

// writer is somebody else's transaction: one can only write in it.
type writer struct {
	querier
	to outrider.Execer
}

func (w writer) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return w.to.ExecContext(ctx, query, args...)
}

// Complete implements store.Tasks.
func (q *Tasks) Complete(ctx context.Context, to outrider.Execer, task *store.Task, result string) error {
	h, err := held(task)
	if err != nil {
		return err
	}
	err = q.end(&tx{db: q.st.db, ctx: ctx, tx: writer{to: to}}, h, store.Outcome{State: store.Published, Message: result})
	if err != nil {
		return fmt.Errorf("rowstore: complete task %s: %w", task.Row, err)
	}
	h.completing.Store(true)
	return nil
}

// End implements store.Tasks.
func (q *Tasks) End(ctx context.Context, task *store.Task, o store.Outcome) error {
	h, err := held(task)
	if err != nil {
		return err
	}
	var rejected error
	err = q.st.writeIsolating(ctx, q.st.db, func(t *tx) error {
		err := q.end(t, h, o)
		if t.rejected.has(h.row.at) && !errors.Is(err, errRestart) {
			t.rejected.describe(h.row.at, &o)
			rejected = q.rejectedError(t.rejected)
			return nil
		}
		if errors.Is(err, store.ErrFenced) {
			return q.lost(t, h)
		}
		return err
	})
	q.afterEnd(ctx, h, o, errors.Join(err, rejected))
	switch {
	case err == nil && rejected != nil:
		q.isolation.none.Store(false)
		err = rejected
	case errors.Is(err, storekit.ErrAmbiguous):
		h.unsure = true
	case errors.Is(err, store.ErrFenced) && h.unsure:
		return nil // by the write whose answer was lost
	}
	if err != nil {
		return fmt.Errorf("rowstore: record the outcome of task %s: %w", task.Row, err)
	}
	return nil
}

// end writes an outcome to a task, if it is still its worker's.
func (q *Tasks) end(t *tx, h *hold, o store.Outcome) error {
	where, args := q.mine(h)
	before := t.found
	if err := q.write(t, h, o, where, args); err != nil {
		return err
	}
	if t.found == before {
		return store.ErrFenced
	}
	return nil
}

func (q *Tasks) write(t *tx, h *hold, o store.Outcome, where string, args []any) error {
	var c change
	switch o.State {
	case store.Published:
		return q.completeTask(t, h, o.Message, where, args)
	case store.Pending:
		q.status(&c, q.Status.Pending)
		q.letGo(&c)
		if q.AttemptsCount == "claims" {
			c.add(q.col(q.Attempts)+` = ?`, q.fitAttempts(o.Attempts))
		}
		return q.update(t, h.ids(), c, where, args)
	case store.Waiting:
		q.status(&c, q.Status.Pending)
	case store.Failed:
		q.status(&c, q.Status.Failed)
	default:
		return fmt.Errorf("%v is not a valid task outcome", o.State)
	}
	switch o.Class {
	case "": // it has not failed: its handler wants to see it later
		if q.NextAttempt != "" {
			c.add(q.col(q.NextAttempt)+` = `+q.at(q.NextAttempt, `?`), storekit.CeilMicros(o.Due))
		}
	case ClassDeferred:
		q.failure(&c, &o)
	default:
		o.Due = max(o.Due, q.rest)
		q.failure(&c, &o)
	}
	if q.AttemptsCount == "claims" {
		c.add(q.col(q.Attempts)+` = ?`, q.fitAttempts(o.Attempts))
	}
	var extra time.Duration
	if q.Workers && q.NextAttempt == "" && o.State == store.Waiting {
		extra = max(0, o.Due-q.rest)
	}
	c.add(q.col(q.ClaimedAt)+` = `+q.at(q.ClaimedAt, `?`), storekit.CeilMicros(extra))
	return q.update(t, h.ids(), c, where, args)
}

// Clean implements store.Tasks. Without published_at nobody knows when a task was done.
func (q *Tasks) Clean(ctx context.Context, keep time.Duration) (int, error) {
	if q.Status == nil || q.PublishedAt == "" {
		return 0, outrider.WithHint(fmt.Errorf("rowstore: table %s: cannot remove finished tasks because no column is mapped for the completion time", q.Name), "map that column as published_at, or delete finished tasks with your own job")
	}
	if err := q.st.checkRowSecurity(ctx, "DELETE"); err != nil {
		return 0, fmt.Errorf("rowstore: remove finished tasks: %w", err)
	}
	var n int
	rejected, err := q.st.writeRows(ctx, func(t *tx) error {
		var ids []place
		err := t.rows(func(r *sql.Rows) error {
			p := q.placeDest()
			err := r.Scan(p.dest()...)
			ids = append(ids, p.place())
			return err
		}, `select `+q.places()+` from `+q.table+` where (`+q.is(q.Status.Published)+` or `+q.is(q.Status.Discarded)+`)
			and `+q.oldestBefore(q.PublishedAt, keep)+` limit `+fmt.Sprint(maintainStep)+q.skip)
		if n = len(ids); err != nil || n == 0 {
			return err
		}
		if err := q.done(t, ids, `1 = 1`, nil); err != nil {
			return err
		}
		return q.deleteState(t, t.rejected.others(ids))
	})
	if n -= len(rejected.rows); err == nil && n <= 0 {
		err = q.rejectedError(rejected)
	}
	if err != nil {
		return 0, fmt.Errorf("rowstore: remove finished tasks: %w", err)
	}
	return n, nil
}
