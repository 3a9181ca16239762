package outrider

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

// maxLookup is the number of tasks that one query looks up.
const maxLookup = 100

// indexKey is the value of the column unique_now.
func (r row) indexKey() string { return r.task.Unique + "." }

func (r row) isUnique() bool { return r.task.Unique != "" }

// compareKeys is the order of MySQL's unique index. In any other order, a transaction could
// insert into the gap that another one locks while it waits for an earlier key.
func compareKeys(a, b row) int {
	return cmp.Or(strings.Compare(a.Type, b.Type), strings.Compare(a.indexKey(), b.indexKey()))
}

// sortUnique sorts the tasks that have a unique key. The others keep their positions.
func sortUnique(rows []row) {
	unique := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return !r.isUnique() })
	slices.SortStableFunc(unique, compareKeys)
	for i := range rows {
		if rows[i].isUnique() {
			rows[i], unique = unique[0], unique[1:]
		}
	}
}

// queryTx is a *sql.Tx, or a wrapper of one. Commit only distinguishes it from a connection or
// a pool, on which several statements would not be atomic.
type queryTx interface {
	Execer
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	Commit() error
}

// lockless is outridertest.Recorder.
type lockless interface{ KeepTaskOrder() }

// writeTasks stores checked tasks, and returns how many were not duplicates.
func (o *Outbox) writeTasks(ctx context.Context, tx Execer, rows []row) (int, error) {
	added, err := o.insertTasks(ctx, tx, rows)
	if err != nil || added == len(rows) {
		return added, err
	}
	replaced, err := o.takeOver(ctx, tx, rows)
	if err != nil {
		return 0, err
	}
	return added + replaced, nil
}

// insertTasks inserts checked tasks, and returns how many were new.
func (o *Outbox) insertTasks(ctx context.Context, tx Execer, rows []row) (added int, err error) {
	_, recorder := tx.(lockless)
	if recorder || o.config.Dialect == SQLite || !slices.ContainsFunc(rows, row.isUnique) {
		return o.write(ctx, tx, rows)
	}
	sortUnique(rows)
	q, ok := tx.(queryTx)
	if !ok || o.config.Dialect != MySQL {
		return o.write(ctx, tx, rows)
	}
	for len(rows) > 0 {
		group := nextGroup(rows)
		n, err := o.writeGroup(ctx, q, group)
		if err != nil {
			return 0, err
		}
		added, rows = added+n, rows[len(group):]
	}
	return added, nil
}

// nextGroup returns the tasks of one lookup. It ends before a repeated key, which the next lookup then finds.
func nextGroup(rows []row) []row {
	rows = rows[:min(len(rows), maxLookup)]
	previous := -1
	for i, r := range rows {
		if !r.isUnique() {
			continue
		}
		if previous >= 0 && compareKeys(rows[previous], r) == 0 {
			return rows[:i]
		}
		previous = i
	}
	return rows
}

// writeGroup counts known duplicates by primary key, and inserts the other tasks. Under REPEATABLE
// READ, an INSERT of a duplicate would lock the end of the table until the transaction ends.
func (o *Outbox) writeGroup(ctx context.Context, tx queryTx, rows []row) (added int, err error) {
	existing, err := o.findTasks(ctx, tx, rows)
	if err != nil && !selectDenied(err) {
		return 0, o.explain(fmt.Errorf("outrider: find duplicate tasks in %s: %w", o.table, err))
	}
	next := 0
	for i := range rows {
		id, found := existing[i]
		if !found {
			continue
		}
		n, err := o.write(ctx, tx, rows[next:i]) // locks the earlier keys first
		if err != nil {
			return 0, err
		}
		counted, err := o.countDuplicate(ctx, tx, id)
		if err != nil {
			return 0, o.explain(fmt.Errorf("outrider: count task %d as a duplicate in %s: %w", rows[i].index, o.table, err))
		}
		added, next = added+n, i+int(counted)
	}
	n, err := o.write(ctx, tx, rows[next:])
	return added + n, err
}

// findTasks maps positions in rows to the row IDs of the tasks that hold their keys. It takes no locks.
// The comment disables it on MariaDB 11.6.2 and later, where a snapshot makes concurrent updates fail.
func (o *Outbox) findTasks(ctx context.Context, tx queryTx, rows []row) (map[int]int64, error) {
	var selects []string
	var args []any
	for i, r := range rows {
		if r.isUnique() {
			selects = append(selects, fmt.Sprintf("SELECT %d AS n, id FROM %s WHERE task_type = ? AND unique_now = ? /*M!110602 AND FALSE */", i, o.table))
			args = append(args, r.Type, r.indexKey())
		}
	}
	existing := map[int]int64{}
	if len(selects) == 0 {
		return existing, nil
	}
	result, err := tx.QueryContext(ctx, strings.Join(selects, " UNION ALL "), args...)
	if err != nil {
		return nil, err
	}
	defer result.Close()
	for result.Next() {
		var position int
		var id int64
		if err := result.Scan(&position, &id); err != nil {
			return nil, err
		}
		existing[position] = id
	}
	return existing, result.Err()
}

// countDuplicate returns 1, or 0 if the task has released its key since the transaction's snapshot.
func (o *Outbox) countDuplicate(ctx context.Context, tx Execer, id int64) (int64, error) {
	result, err := tx.ExecContext(ctx, "UPDATE "+o.table+" SET asked = asked + 1 WHERE id = ? AND unique_now IS NOT NULL", id)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// selectDenied reports whether the user lacks a privilege. The transaction remains usable.
func selectDenied(err error) bool {
	m := mysqlNumber.FindStringSubmatch(err.Error())
	return m != nil && (m[1] == "1142" || m[1] == "1143")
}
