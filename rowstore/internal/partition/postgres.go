package partition

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
	"hash/crc32"
)

// postgres is the partitioner for PostgreSQL.
type postgres struct{ *state.Outbox }

var postgresRange = regexp.MustCompile(`^FOR VALUES FROM \((.+)\) TO \((.+)\)$`)

func (s postgres) readLayout(ctx context.Context) (*layout, error) {
	l := &layout{reserved: 1}
	var name string
	var byCreation, owner bool
	err := s.DB.Row(ctx, []any{&name, &byCreation, &owner, &l.sessionZone}, `
		select n.nspname || '.' || c.relname,
			p.partnatts = 1 and exists (select from pg_attribute where attrelid = c.oid and attnum = p.partattrs[0] and attname = ?),
			pg_has_role(c.relowner, 'USAGE'), current_setting('TimeZone')
		from pg_partitioned_table p join pg_class c on c.oid = p.partrelid join pg_namespace n on n.oid = c.relnamespace
		where c.oid = to_regclass(?) and p.partstrat = 'r'`, s.CreatedAt, s.Quoted)
	if errors.Is(err, sql.ErrNoRows) {
		return nil, nil
	}
	if err == nil {
		l.unmaintained, err = s.partman(ctx, name)
	}
	switch {
	case err != nil || !l.maintained():
	case !byCreation:
		l.unmaintained = otherPartitionKey
	case !owner:
		l.unmaintained = "the role is not a member of the role that owns the table"
	}
	if reason := l.unmaintained; err == nil && byCreation { // Manager.End needs them in any case
		l.bounds = columnBounds(s.Mapping)
		err = s.DB.WriteOnce(ctx, func(t *sqldb.Tx) error { return s.readPartitions(t, l) })
		l.unmaintained = cmp.Or(reason, l.unmaintained)
	}
	return l, err
}

// partman returns a reason to run no DDL if pg_partman manages the table, or may do so.
func (s postgres) partman(ctx context.Context, table string) (reason string, err error) {
	readable := map[string]bool{}
	err = s.DB.Rows(ctx, func(r *sql.Rows) error {
		var config string
		var ok bool
		err := r.Scan(&config, &ok)
		readable[config] = ok
		return err
	}, `select c.oid::regclass::text, has_schema_privilege(c.relnamespace, 'USAGE') and has_table_privilege(c.oid, 'SELECT') and not row_security_active(c.oid)
		from pg_class c join pg_attribute a on a.attrelid = c.oid and a.attname = 'parent_table' where c.relname = 'part_config' and c.relkind = 'r'`)
	if err != nil {
		return "", err
	}
	for config, ok := range readable {
		if !ok {
			return "pg_partman may manage the table, and the role cannot read " + config, nil
		}
		var managed bool
		if err := s.DB.Row(ctx, []any{&managed}, `select exists (select from `+config+` where parent_table = ?)`, table); err != nil || managed {
			return managedByPartman, err
		}
	}
	return "", nil
}

func (s postgres) readPartitions(t *sqldb.Tx, l *layout) error {
	if err := t.Control(`set local timezone = 'UTC'; set local datestyle = 'ISO'`); err != nil {
		return err
	}
	return t.Rows(func(r *sql.Rows) error {
		var p partition
		var bound string
		var plain, validFrom, validTo bool
		if err := r.Scan(&p.name, &p.quoted, &bound, &plain); err != nil {
			return err
		}
		if m := postgresRange.FindStringSubmatch(bound); m != nil {
			p.from, validFrom = l.bounds.parse(m[1])
			p.to, validTo = l.bounds.parse(m[2])
		}
		switch {
		case !plain:
			l.unmaintained = nestedPartitions
		case bound == "DEFAULT":
			l.catchAll = p.name
		case !validFrom || !validTo:
			l.unmaintained = unknownInterval
		default:
			l.partitions = append(l.partitions, p)
		}
		return nil
	}, `select c.relname, format('%s.%I', c.relnamespace::regnamespace, c.relname), coalesce(pg_get_expr(c.relpartbound, c.oid), ''),
			c.relkind = 'r' and not i.inhdetachpending
		from pg_inherits i join pg_class c on c.oid = i.inhrelid where i.inhparent = to_regclass(?)`, s.Quoted)
}

// alter runs DDL. The application's statements queue behind its lock requests, so it waits only
// briefly, and lets them run before it retries.
func (s postgres) alter(ctx context.Context, f func(*sqldb.Tx) error) error {
	const attempts, pause = 3, 300 * time.Millisecond
	limits := fmt.Sprintf(`set local lock_timeout = '200ms'; set local statement_timeout = %d; set local idle_in_transaction_session_timeout = %d`,
		ctxtime.Limit(2*time.Second).Milliseconds(), ctxtime.Limit(5*time.Second).Milliseconds())
	for attempt := 1; ; attempt++ {
		err := s.DB.WriteOnce(ctx, func(t *sqldb.Tx) error {
			if err := t.Control(limits); err != nil {
				return err
			}
			return f(t)
		})
		if err == nil || attempt == attempts || !s.DB.IsLockConflict(err) {
			return err
		}
		if !ctxtime.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

func (s postgres) create(ctx context.Context, l *layout, missing []partition) error {
	// Inserts need the current partition most, so past ranges come last.
	current := max(0, slices.IndexFunc(missing, func(p partition) bool { return p.to.After(l.now) }))
	for _, p := range slices.Concat(missing[current:], missing[:current]) {
		from, to := l.bounds.literal(p.from), l.bounds.literal(p.to)
		var occupied bool
		err := s.DB.Row(ctx, []any{&occupied}, `select exists (select from `+s.Quoted+` where `+s.Quote(s.CreatedAt)+` >= `+from+` and `+s.Quote(s.CreatedAt)+` < `+to+`)`)
		if err != nil {
			return err
		}
		if occupied { // moving rows would fire the application's triggers
			s.Log.Warn("partition not created because the default partition has rows in its range; they are delivered and expire as usual",
				"table", s.Name, "default", l.catchAll, "from", from, "to", to)
			continue
		}
		if err := s.alter(ctx, func(t *sqldb.Tx) error { return s.attach(t, l, p) }); err != nil {
			return outrider.WithHint(fmt.Errorf("range from %s to %s: %w", from, to, err),
				"the next run tries again; the role needs CREATE on the schema, and long transactions or a large default partition cause timeouts")
		}
		s.Log.Info("partition created", "table", s.Name, "from", from, "to", to)
	}
	return nil
}

// newPartition is how a partition of the table is created.
type newPartition struct {
	name, bounds, tablespace string
	settings                 []string // statements for what a partition does not inherit
}

func (s postgres) describe(t *sqldb.Tx, l *layout, p partition) (n newPartition, err error) {
	var schema, table, owner string
	var secured, fullIdentity bool
	err = t.Row([]any{&schema, &table, &owner, &n.tablespace, &secured, &fullIdentity}, `
		select c.relnamespace::regnamespace::text, c.relname, c.relowner::regrole::text,
			coalesce((select ' tablespace ' || quote_ident(spcname) from pg_tablespace where oid = c.reltablespace), ''), c.relrowsecurity,
			latest.relreplident in ('f', 'i')
		from pg_class c, pg_class latest where c.oid = to_regclass(?) and latest.oid = to_regclass(?)`, s.Quoted, l.partitions[len(l.partitions)-1].quoted)
	if err != nil {
		return n, err
	}
	const maxPrefix = 51 // the longest suffix has 12 of an identifier's 63 bytes
	if len(table) > maxPrefix {
		table = fmt.Sprintf("%s_%08x", strings.ToValidUTF8(table[:maxPrefix-9], ""), crc32.ChecksumIEEE([]byte(table)))
	}
	n.name = schema + `.` + s.Quote(table+"_"+p.name)
	n.bounds = ` for values from (` + l.bounds.literal(p.from) + `) to (` + l.bounds.literal(p.to) + `)`
	n.settings = []string{`alter table ` + n.name + ` owner to ` + owner}
	if secured { // direct access would bypass the parent's policies
		n.settings = append(n.settings, `alter table `+n.name+` enable row level security`)
	}
	if fullIdentity { // a published table without a replica identity rejects updates
		n.settings = append(n.settings, `alter table `+n.name+` replica identity full`)
	}
	return n, nil
}

// attach creates a table and attaches it. Unlike CREATE TABLE PARTITION OF, this does not conflict
// with readers and writers unless there is a default partition.
func (s postgres) attach(t *sqldb.Tx, l *layout, p partition) error {
	parent := s.Quoted
	n, err := s.describe(t, l, p)
	if err != nil {
		return err
	}
	statements := append([]string{`create table ` + n.name + ` (like ` + parent + ` including all excluding indexes excluding identity)` + n.tablespace}, n.settings...)
	if l.catchAll != "" { // an insert that was already routed to the default partition would fail
		statements = append(statements, `lock table only `+parent+` in access exclusive mode`)
	}
	return t.Control(strings.Join(statements, `; `) + `; alter table ` + parent + ` attach partition ` + n.name + n.bounds)
}

func (s postgres) createSQL(ctx context.Context, l *layout, missing []partition) (string, error) {
	var statements []string
	err := s.DB.DB.Read(ctx, func(t *sqldb.Tx) error {
		for _, p := range missing {
			n, err := s.describe(t, l, p)
			if err != nil {
				return err
			}
			statements = append(statements, `create table `+n.name+` partition of `+s.Quoted+n.bounds)
			statements = append(statements, n.settings[1:]...) // the owner runs them
		}
		return nil
	})
	return strings.Join(statements, `; `), err
}

func (s postgres) droppable(ctx context.Context, _ *layout, p partition) (empty bool, err error) {
	err = s.DB.Row(ctx, []any{&empty}, `select not exists (select from `+p.quoted+`)`)
	return empty, err
}

func (s postgres) drop(ctx context.Context, p partition, record store.TxFunc) error {
	return s.alter(ctx, func(t *sqldb.Tx) error {
		// Detaching locks both tables. With row_security off, a policy causes an error instead of hiding rows.
		if err := t.Control(`alter table ` + s.Quoted + ` detach partition ` + p.quoted + `; set local row_security = off`); err != nil {
			return err
		}
		var occupied bool
		if err := t.Row([]any{&occupied}, `select exists (select from `+p.quoted+`)`); err != nil {
			return err
		}
		if occupied {
			return store.ErrSegmentChanged
		}
		if err := t.Control(`drop table ` + p.quoted + `; set local row_security to default`); err != nil {
			return err
		}
		return record(ctx, t.Conn)
	})
}

func (s postgres) size(ctx context.Context, p partition) (rows, bytes int64, err error) {
	err = s.DB.Row(ctx, []any{&rows, &bytes}, dbcheck.PostgresSize(`?`), p.quoted)
	return rows, bytes, err
}
