package pgstore_test

import (
	"context"
	"database/sql"
	"net/url"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/pgstore"
)

// A split that fails, at whatever step, is said, and no insert fails for it: the
// check that prepares it goes again, also one that is left from a death.
func TestSplitThatFailsLeavesInsertsAlone(t *testing.T) {
	ctx := context.Background()
	for what, c := range map[string]struct {
		before []string
		want   string
		after  []string
	}{
		"an id of somebody's own": {
			[]string{`insert into outbox_events (id, aggregate_type, aggregate_id, event_type, payload) values (5000000, 'a', 'k', 'T', '{}')`,
				`alter table outbox_events_p0 add constraint outbox_events_bound check (id < 1600) not valid`},
			"an event has the id 5000000", []string{`delete from outbox_events where id = 5000000`},
		},
		"a table of that name": {[]string{`create table outbox_events_p1600 ()`}, `"outbox_events_p1600" already exists`,
			[]string{`drop table outbox_events_p1600`}},
	} {
		t.Run(what, func(t *testing.T) {
			s, db := open(t, pgstore.Config{PartitionSize: 1000})
			execAll(t, db, `create sequence counted`, `select setval('outbox_events_id_seq', 600)`)
			execAll(t, db, c.before...)
			if err := s.Maintain(ctx); err == nil || !strings.Contains(err.Error(), c.want) || outrider.Hint(err) == "" {
				t.Errorf("maintain: %v, hint %q", err, outrider.Hint(err))
			}
			execAll(t, db, `select setval('outbox_events_id_seq', 1700)`, some(3))
			execAll(t, db, c.after...)
			if err := s.Maintain(ctx); err != nil {
				t.Error(err)
			}
			if got := partitions(t, db); len(got) != 2 {
				t.Errorf("partitions are %q", got)
			}
		})
	}
}

// A transaction that lasts is not waited for, since everybody else who writes would
// wait behind it: nobody asks for the strong lock, however many relays there are.
// When it has ended the partition is made.
func TestSplitIsNotTriedBehindALongTransaction(t *testing.T) {
	ctx := context.Background()
	s, db := open(t, pgstore.Config{PartitionSize: 1000})
	execAll(t, db, `create sequence counted`, `select setval('outbox_events_id_seq', 600)`)
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback() // after a commit it is a no-op
	if _, err := tx.ExecContext(ctx, some(1)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		done := make(chan error, 1)
		go func() { done <- s.Maintain(ctx) }()
		for over := false; !over; {
			var strong bool
			if err := db.QueryRowContext(ctx, `select exists (select from pg_locks l join pg_database d on d.oid = l.database
				where d.datname = current_database() and l.mode = 'AccessExclusiveLock' and not l.granted)`).Scan(&strong); err != nil {
				t.Fatal(err)
			}
			if strong {
				t.Error("a split asks for the strong lock, and everybody waits behind it")
			}
			select {
			case err := <-done:
				over = true
				if err == nil || !strings.Contains(err.Error(), "holds a lock on the last partition") || outrider.Hint(err) == "" {
					t.Errorf("maintain: %v, hint %q", err, outrider.Hint(err))
				}
			default:
			}
		}
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	if err := s.Maintain(ctx); err != nil {
		t.Error(err)
	}
	if got := partitions(t, db); len(got) != 2 {
		t.Errorf("partitions are %q", got)
	}
}

// A whole partition stays ahead, so the last is empty when it is split: no check
// is put on it, which a reader that comes meanwhile and stays, as a dump does,
// would keep in place. Such a reader holds the split up and no insert.
func TestSpareIsSplitWithoutACheck(t *testing.T) {
	ctx := context.Background()
	s, db := open(t, pgstore.Config{PartitionSize: 1000})
	execAll(t, db, `create sequence counted`, `select setval('outbox_events_id_seq', 600)`, some(1))
	if err := s.Maintain(ctx); err != nil { // the first is in use
		t.Fatal(err)
	}
	execAll(t, db, `create table noted (what text)`,
		`create function note() returns event_trigger language plpgsql as $$ begin insert into noted values (current_query()); end $$`,
		`create event trigger note on ddl_command_end execute function note()`, some(100))
	reader, err := db.BeginTx(ctx, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Rollback() // after a commit it is a no-op
	if _, err := reader.ExecContext(ctx, `select from outbox_events`); err != nil {
		t.Fatal(err)
	}
	if err := s.Maintain(ctx); err == nil || !strings.Contains(err.Error(), "holds a lock on the last partition") {
		t.Errorf("beside a reader that stays: %v", err)
	}
	execAll(t, db, some(100))
	if err := reader.Commit(); err != nil {
		t.Fatal(err)
	}
	if err := s.Maintain(ctx); err != nil {
		t.Error(err)
	}
	if got := partitions(t, db); len(got) != 3 || got[2] != "FOR VALUES FROM ('2601') TO (MAXVALUE)" {
		t.Errorf("partitions are %q", got)
	}
	var made, checks int
	if err := db.QueryRow(`select count(*) filter (where what like '%partition of%'), count(*) filter (where what like '%add constraint%') from noted`).
		Scan(&made, &checks); err != nil || made == 0 || checks != 0 {
		t.Errorf("%d statements made partitions, %d added checks, %v", made, checks, err)
	}
	// As far as the reader would have had to stay: the last is in use, and split all the same.
	execAll(t, db, `select setval('outbox_events_id_seq', 2700)`, some(100))
	if err := s.Maintain(ctx); err != nil {
		t.Error(err)
	}
	if got := partitions(t, db); len(got) != 4 || got[3] != "FOR VALUES FROM ('3800') TO (MAXVALUE)" {
		t.Errorf("partitions are %q", got)
	}
}

// A copy of the database, as a template makes it, has tables of the same numbers:
// who holds those holds nothing here.
func TestSplitBesideACopyOfTheDatabase(t *testing.T) {
	ctx := context.Background()
	dsn := testdb.Postgres(t)
	db, err := sql.Open("pgx", dsn)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := migrate.Up(ctx, db, migrate.Options{Dialect: outrider.Postgres}); err != nil {
		t.Fatal(err)
	}
	execAll(t, db, `select setval('outbox_events_id_seq', 600)`)
	if err := db.Close(); err != nil { // nobody may be connected to a template
		t.Fatal(err)
	}
	_, server := open(t, pgstore.Config{})
	name := testdb.DatabaseName(t, dsn)
	testkit.Until(t, "the server to see the last connection end", func() bool {
		_, err := server.Exec(`create database "` + name + `_twin" template "` + name + `"`)
		if err != nil && !strings.Contains(err.Error(), "being accessed by other users") {
			t.Fatal(err)
		}
		return err == nil
	})
	defer execAll(t, server, `drop database "`+name+`_twin" with (force)`)
	u, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	u.Path += "_twin"
	twin, err := sql.Open("pgx", u.String())
	if err != nil {
		t.Fatal(err)
	}
	defer twin.Close()
	holder, err := twin.Begin()
	if err != nil {
		t.Fatal(err)
	}
	defer holder.Rollback() // nothing is to be kept
	if _, err := holder.Exec(`select from outbox_events`); err != nil {
		t.Fatal(err)
	}
	s, _ := open(t, pgstore.Config{DSN: dsn, PartitionSize: 1000})
	if err := s.Maintain(ctx); err != nil {
		t.Error(err)
	}
}

// Two relays that maintain at once make one partition, and the one that comes
// while the other is at it stays out of its way.
func TestOneSplitsAtATime(t *testing.T) {
	ctx := context.Background()
	s, db := open(t, pgstore.Config{PartitionSize: 1000})
	execAll(t, db, `select setval('outbox_events_id_seq', 600)`)
	conn, err := db.Conn(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.ExecContext(ctx, `select pg_advisory_lock(hashtextextended('outrider partitions of ' || 'outbox_events'::regclass::oid, 0))`); err != nil {
		t.Fatal(err)
	}
	if err := s.Maintain(ctx); err != nil {
		t.Errorf("beside one who is at it: %v", err)
	}
	if got := partitions(t, db); len(got) != 1 {
		t.Errorf("beside one who is at it: %q", got)
	}
	if _, err := conn.ExecContext(ctx, `select pg_advisory_unlock_all()`); err != nil {
		t.Fatal(err)
	}
	errs := make(chan error)
	for range 4 {
		go func() { errs <- s.Maintain(ctx) }()
	}
	for range 4 {
		if err := <-errs; err != nil {
			t.Error(err)
		}
	}
	if got := partitions(t, db); len(got) != 2 {
		t.Errorf("partitions are %q", got)
	}
	var held int
	if err := db.QueryRow(`select count(*) from pg_locks where locktype = 'advisory' and database = (select oid from pg_database where datname = current_database())`).Scan(&held); err != nil || held != 0 {
		t.Errorf("%d locks are left, %v", held, err)
	}
}

// The outbox may stand in a schema behind another on the path, which has tables
// of the partitions' names.
func TestSplitInAnotherSchema(t *testing.T) {
	ctx := context.Background()
	s, db := open(t, pgstore.Config{PartitionSize: 1000})
	execAll(t, db, `select setval('outbox_events_id_seq', 600)`, `create schema "InFront"`,
		`create table "InFront".outbox_events_p0 (id bigint)`, `create table "InFront".outbox_events_p1600 (id bigint)`)
	dsn, err := url.Parse(dsnOf(s))
	if err != nil {
		t.Fatal(err)
	}
	q := dsn.Query()
	q.Set("search_path", `"InFront",public`)
	dsn.RawQuery = q.Encode()
	other, err := pgstore.Open(ctx, pgstore.Config{DSN: dsn.String(), PartitionSize: 1000})
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if err := other.Maintain(ctx); err != nil {
		t.Fatal(err)
	}
	if got := partitions(t, db); len(got) != 2 || got[1] != "FOR VALUES FROM ('1600') TO (MAXVALUE)" {
		t.Errorf("partitions are %q", got)
	}
	var where string
	if err := db.QueryRow(`select string_agg(c.relnamespace::regnamespace::text, ' ') from pg_inherits join pg_class c on c.oid = inhrelid
		where inhparent = 'outbox_events'::regclass`).Scan(&where); err != nil || where != "public public" {
		t.Errorf("they are in %s, %v", where, err)
	}
}

// Of a partition that has partitions itself nobody would notice what is missing.
func TestDividedPartitionIsRefused(t *testing.T) {
	ctx := context.Background()
	s, db := twoPartitions(t, pgstore.Config{}, 0)
	execAll(t, db, detachOldest, `create table divided (like outbox_events including all) partition by range (id)`,
		`alter table outbox_events attach partition divided for values from (minvalue) to (1600)`)
	if err := s.Maintain(ctx); err == nil || !strings.Contains(err.Error(), "partition divided of outbox_events has subpartitions") || outrider.Hint(err) == "" {
		t.Errorf("it says %v, hint %q", err, outrider.Hint(err))
	}
}
