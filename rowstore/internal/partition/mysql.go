package partition

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// mysql is the partitioner for MySQL and MariaDB.
type mysql struct{ *state.Outbox }

// maxReorganizedRows is the most rows that are moved out of a MAXVALUE partition. Writers wait
// while the server copies them.
const maxReorganizedRows = 10_000

// boundFormat returns the format for a partitioning expression on created_at.
func (s mysql) boundFormat(expression string) (boundFormat, bool) {
	const second, day, daysTo1970 = 1_000_000, 86_400, 719_528
	if s.CreatedAt == "" {
		return boundFormat{}, false
	}
	switch column := strings.ToLower(s.CreatedAt); strings.ToLower(strings.ReplaceAll(expression, "`", "")) {
	case column:
		return columnBounds(s.Mapping), true
	case "unix_timestamp(" + column + ")", "floor(unix_timestamp(" + column + "))":
		return boundFormat{unit: second}, true
	case "to_days(" + column + ")":
		return boundFormat{unit: day * second, epoch: daysTo1970}, true
	}
	return boundFormat{}, false
}

func (s mysql) readLayout(ctx context.Context) (l *layout, err error) {
	schema, table := sqldb.SplitName(s.Name)
	from := minBound
	err = s.DB.Rows(ctx, func(r *sql.Rows) error {
		var name, expression, bound string
		var nested, supported bool
		if err := r.Scan(&name, &expression, &bound, &nested); err != nil {
			return err
		}
		if l == nil { // a partition's lower bound is lost when its predecessor is dropped
			l = &layout{reserved: intervalSample + 1}
		}
		l.bounds, supported = s.boundFormat(expression)
		switch to, valid := l.bounds.parse(bound); {
		case !supported:
			l.unmaintained = otherPartitionKey
		case nested:
			l.unmaintained = nestedPartitions
		case !valid:
			l.unmaintained = unknownInterval
		case bound == "MAXVALUE":
			l.catchAll = name
		default:
			l.partitions = append(l.partitions, partition{name: name, quoted: s.Quote(name), from: from, to: to})
			from = to
		}
		return nil
	}, `select partition_name, partition_expression, partition_description, subpartition_name is not null from information_schema.partitions
		where table_schema = coalesce(nullif(?, ''), database()) and table_name = ? and partition_method like 'RANGE%'
		order by partition_ordinal_position`, schema, table)
	return l, err
}

// alter runs f with the table locked, on a connection that is closed afterwards. It waits one
// second for the lock, which is MySQL's minimum.
func (s mysql) alter(ctx context.Context, f func(*sqldb.Tx) error) error {
	c, err := s.Background.Pool.Conn(connpool.As(ctx, connpool.Dedicated))
	if err != nil {
		return err
	}
	defer sqldb.DiscardConn(c) // releases the lock
	t := s.Background.On(ctx, c)
	if err = t.Control(fmt.Sprintf(`set session lock_wait_timeout = 1, wait_timeout = %.0f`, ctxtime.Limit(5*time.Second).Seconds())); err == nil {
		err = t.Control(`lock tables ` + s.Quoted + ` write`)
	}
	if err == nil {
		err = f(t)
	}
	if s.DB.IsServerError(err) {
		return outrider.WithHint(err, "the next run tries again; the user needs ALTER, CREATE, INSERT, DROP and LOCK TABLES, and long transactions cause timeouts")
	}
	return err
}

// countUpTo returns a query for the number of rows in some partitions, up to its argument.
func (s mysql) countUpTo(quoted ...string) string {
	return `select count(*) from (select 1 from ` + s.Quoted + ` partition (` + strings.Join(quoted, `, `) + `) limit ?) counted`
}

func (s mysql) createSQL(_ context.Context, l *layout, missing []partition) (string, error) {
	taken := map[string]bool{strings.ToLower(l.catchAll): true}
	for _, p := range l.partitions {
		taken[strings.ToLower(p.name)] = true
	}
	var definitions []string
	for _, p := range missing {
		for taken[p.name] { // existing partitions may be named after their upper bound
			p.name += "_"
		}
		definitions = append(definitions, `partition `+p.name+` values less than (`+l.bounds.literal(p.to)+`)`)
	}
	action := `add partition`
	if last := s.Quote(l.catchAll); l.catchAll != "" {
		action, definitions = `reorganize partition `+last+` into`, append(definitions, `partition `+last+` values less than (maxvalue)`)
	}
	return `alter table ` + s.Quoted + ` ` + action + ` (` + strings.Join(definitions, `, `) + `)`, nil
}

func (s mysql) create(ctx context.Context, l *layout, missing []partition) error {
	statement, err := s.createSQL(ctx, l, missing)
	moved := 0
	if err == nil && l.catchAll != "" {
		err = s.DB.Row(ctx, []any{&moved}, s.countUpTo(s.Quote(l.catchAll)), maxReorganizedRows+1)
	}
	if err != nil {
		return err
	}
	if moved > maxReorganizedRows {
		s.Log.Warn("partitions not created because splitting the MAXVALUE partition would block writers; run the statement in a maintenance window",
			"table", s.Name, "statement", statement)
		return nil
	}
	if err := s.alter(ctx, func(t *sqldb.Tx) error { return t.Control(statement) }); err != nil {
		return err
	}
	s.Log.Info("partitions created", "table", s.Name, "count", len(missing))
	return nil
}

// droppable also requires a row in a later partition if IDs are numbers. InnoDB stores the
// AUTO_INCREMENT counter per partition, so dropping the last one used could reset it.
func (s mysql) droppable(ctx context.Context, l *layout, p partition) (bool, error) {
	var n int
	if err := s.DB.Row(ctx, []any{&n}, s.countUpTo(p.quoted), 1); err != nil || n > 0 {
		return false, err
	}
	if s.IDColumn.Class != sqldb.Integer {
		return true, nil
	}
	var later []string
	for _, o := range l.partitions {
		if o.to.After(p.to) {
			later = append(later, o.quoted)
		}
	}
	if l.catchAll != "" {
		later = append(later, s.Quote(l.catchAll))
	}
	err := s.DB.Row(ctx, []any{&n}, s.countUpTo(later...), 1)
	return n > 0, err
}

// drop runs record first and commits it last, because DDL cannot be rolled back. A crash in
// between leaves the removal of an empty partition unrecorded.
func (s mysql) drop(ctx context.Context, p partition, record store.TxFunc) error {
	return s.DB.WriteOnce(ctx, func(recording *sqldb.Tx) error {
		if err := record(ctx, recording.Conn); err != nil {
			return err
		}
		return s.alter(ctx, func(t *sqldb.Tx) error {
			var n int
			if err := t.Row([]any{&n}, s.countUpTo(p.quoted), 1); err != nil {
				return err
			}
			if n > 0 {
				return store.ErrSegmentChanged
			}
			return t.Control(`alter table ` + s.Quoted + ` drop partition ` + p.quoted)
		})
	})
}

func (s mysql) size(ctx context.Context, p partition) (rows, bytes int64, err error) {
	schema, table := sqldb.SplitName(s.Name)
	err = s.DB.Row(ctx, []any{&rows, &bytes}, `select coalesce(max(table_rows), 0), coalesce(max(data_length + index_length), 0) from information_schema.partitions
		where table_schema = coalesce(nullif(?, ''), database()) and table_name = ? and partition_name = ?`, schema, table, p.name)
	return rows, bytes, err
}
