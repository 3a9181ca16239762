package outrider

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// maxKeyCount is the number of unique keys in one query of a takeover.
const maxKeyCount = 500

// sight is the kinds of cancellation that the role can read.
type sight int64

const (
	seesNothing sight = iota
	seesStops         // requests to stop a running task
	seesBatches       // canceled batches too
)

// takeover stores tasks in the rows of the tasks that hold their keys and are being canceled.
//
// A task keeps its unique key until a worker has finished canceling it. An INSERT drops a task with
// that key as a duplicate, and neither would run. A takeover therefore follows each INSERT that has
// dropped a task, and stores that task as a replacement, which waits for a running handler.
//
// A duplicate must not fail, so a takeover uses only the columns that the role can read. On
// PostgreSQL it asks the catalog first, because a denied query would abort the transaction.
type takeover struct {
	o     *Outbox
	tx    Execer
	sight sight
}

func (o *Outbox) newTakeover(ctx context.Context, tx Execer) (*takeover, error) {
	t := &takeover{o: o, tx: tx}
	if _, recorder := tx.(lockless); recorder || !canQuery(tx) {
		return t, nil
	}
	if o.config.Dialect != Postgres {
		t.sight = seesBatches
		return t, nil
	}
	s := &statement{dialect: Postgres}
	s.WriteString("SELECT CASE WHEN count(*) = 8 AND has_table_privilege(to_regclass(")
	s.param(o.batches, "::text")
	s.WriteString("), 'SELECT') THEN 2 WHEN count(*) FILTER (WHERE attname NOT IN ('batch', 'member_key')) = 6 THEN 1 ELSE 0 END" +
		" FROM pg_attribute WHERE attrelid = to_regclass(")
	s.param(o.table, "::text")
	s.WriteString(") AND attname IN ('task_type', 'unique_key', 'unique_kept', 'status', 'claimed_by', 'cancel_requested_at', 'batch', 'member_key')" +
		" AND has_column_privilege(attrelid, attnum, 'SELECT') AND has_table_privilege(attrelid, 'UPDATE')")
	err := scanRow(ctx, tx, []any{(*int64)(&t.sight)}, s)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return nil, o.explain(fmt.Errorf("outrider: read the privileges on %s: %w", o.table, err))
	}
	return t, nil
}

// takeOver stores those of some inserted or dropped tasks that no other task absorbs, and returns their number.
func (o *Outbox) takeOver(ctx context.Context, tx Execer, rows []row) (added int, err error) {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return !r.isUnique() })
	if len(rows) == 0 {
		return 0, nil
	}
	slices.SortStableFunc(rows, compareKeys)
	rows = slices.CompactFunc(rows, func(a, b row) bool { return compareKeys(a, b) == 0 })
	t, err := o.newTakeover(ctx, tx)
	if err != nil {
		return 0, err
	}
	for len(rows) > 0 {
		end := 1
		for end < min(len(rows), maxKeyCount) && rows[end].Type == rows[0].Type {
			end++
		}
		n, err := t.search(ctx, rows[:end])
		if err != nil {
			return 0, err
		}
		added, rows = added+n, rows[end:]
	}
	return added, nil
}

// search finds by bisection the tasks of one type that are neither stored nor absorbed, and stores them.
func (t *takeover) search(ctx context.Context, rows []row) (added int, err error) {
	settled, err := t.countSettled(ctx, rows)
	if err != nil || settled == len(rows) {
		return 0, err
	}
	step, size := t.search, (len(rows)+1)/2
	if settled == 0 {
		step, size = t.store, 1
	}
	for part := range slices.Chunk(rows, size) {
		n, err := step(ctx, part)
		if err != nil {
			return 0, err
		}
		added += n
	}
	return added, nil
}

// countSettled counts the tasks that need no takeover. A key that is free does need one, because its
// task may have been canceled since the INSERT. A member is settled if its batch has its member key.
func (t *takeover) countSettled(ctx context.Context, rows []row) (int, error) {
	for ; t.sight > seesNothing; t.sight-- {
		query := t.countHolders(rows, "NOT ("+t.beingCanceled(false)+")")
		if !slices.ContainsFunc(rows, func(r row) bool { return r.task.MemberKey == "" }) {
			query = t.o.selectMembers("count(*)", rows)
		}
		if n, readable, err := t.count(ctx, query); readable || err != nil {
			return n, err
		}
	}
	return len(rows), nil
}

// store writes one task. The INSERT is for a key that has become free.
func (t *takeover) store(ctx context.Context, one []row) (int, error) {
	r := &one[0]
	u := t.o.replacement(r, stoppedMark)
	u.only = t.beingCanceled(r.batch != "")
	u.WriteString(", unique_kept = ")
	u.param(r.task.Once, "::boolean")
	if r.batch != "" {
		u.WriteString(", member_key = ")
		u.param(orNull(r.task.MemberKey), "")
		u.WriteString(", batch = ")
		u.param(r.batch, "")
	} else if t.sight == seesBatches { // batch is last, because on MySQL an assignment sees the earlier ones
		kept := "CASE WHEN NOT " + t.inCanceledBatch() + " THEN "
		u.WriteString(", member_key = " + kept + "member_key END, batch = " + kept + "batch END")
	}
	changed, err := t.o.change(ctx, t.tx, r, u)
	if err != nil {
		return 0, err
	}
	if changed {
		return 1, nil
	}
	return t.o.exec(ctx, t.tx, one, r.needs)
}

// leaveCanceledBatch keeps a stored replacement from being canceled with the batch of the task that it
// has replaced. It reads first, because on MySQL the UPDATE would also lock an open batch.
func (o *Outbox) leaveCanceledBatch(ctx context.Context, tx Execer, r *row) error {
	t, err := o.newTakeover(ctx, tx)
	if err != nil || t.sight != seesBatches {
		return err
	}
	if n, _, err := t.count(ctx, t.countHolders([]row{*r}, t.inCanceledBatch())); n == 0 {
		return err
	}
	u := o.newUpdate("")
	u.WriteString("member_key = NULL, batch = NULL, " + markClaim(u.dialect, stoppedMark))
	_, err = o.change(ctx, tx, r, u)
	return err
}

// beingCanceled returns the condition for a task that absorbs no enqueue. If the new task is a member,
// the row must not leave an open batch, which would then complete without it.
func (t *takeover) beingCanceled(forMember bool) string {
	stopped := "status = 'RUNNING' AND cancel_requested_at IS NOT NULL"
	if forMember {
		stopped += " AND batch IS NULL"
	}
	if t.sight == seesBatches {
		stopped += " OR " + t.inCanceledBatch()
	}
	return "NOT unique_kept AND (" + stopped + ")"
}

// inCanceledBatch includes the parent, whose cancellation reaches the batch only at the next sweep. See countHolders for the lock.
func (t *takeover) inCanceledBatch() string {
	lock := ""
	if t.o.config.Dialect == MySQL {
		lock = " /*M!110602 LOCK IN SHARE MODE */"
	}
	return "coalesce((SELECT 'CANCELED' IN (b.status, p.status) FROM " + t.o.batches + " AS b LEFT JOIN " + t.o.batches +
		" AS p ON p.name = b.parent WHERE b.name = batch" + lock + "), false)"
}

// countHolders returns a query for the number of tasks that hold the keys of rows, and satisfy a condition.
// On MariaDB 11.6.2 and later it locks them again, because a snapshot would make concurrent updates fail.
func (t *takeover) countHolders(rows []row, condition string) *statement {
	s := &statement{dialect: t.o.config.Dialect}
	index, column, end := "", "unique_key", " AND (unique_kept OR "+unfinished+")"
	if s.dialect == MySQL {
		index, column, end = " /*M!110602 FORCE INDEX (outbox_tasks_unique_idx) */", "unique_now", " /*M!110602 FOR UPDATE */"
	}
	s.WriteString("SELECT count(*) FROM " + t.o.table + index + " WHERE task_type = ")
	s.param(rows[0].Type, "")
	separator := " AND " + column + " IN ("
	for _, r := range rows {
		s.WriteString(separator)
		if s.dialect == MySQL {
			s.param(r.indexKey(), "")
		} else {
			s.param(r.task.Unique, "")
		}
		separator = ", "
	}
	s.WriteString(") AND " + condition + end)
	return s
}

// count runs a query. readable is false if MySQL has denied it, which leaves the transaction usable.
func (t *takeover) count(ctx context.Context, query *statement) (n int, readable bool, err error) {
	var count int64
	err = scanRow(ctx, t.tx, []any{&count}, query)
	if err == nil {
		return int(count), true, nil
	}
	if query.dialect == MySQL && selectDenied(err) {
		return 0, false, nil
	}
	return 0, false, t.o.explain(fmt.Errorf("outrider: find canceled tasks in %s: %w", t.o.table, err))
}
