package mystore_test

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// What a relay asks again and again is found by an index, in a table with much that
// is done and little that is not, and the other way round: the server reads no more
// rows than it hands out.
func TestPlans(t *testing.T) {
	onEach(t, func(t *testing.T, db *testDB) {
		const many, few = 30_000, 100
		for _, test := range []struct {
			name          string
			done, waiting int
		}{{"much is done", many, few}, {"little is done", few, many}} {
			db.exec(t, `truncate outbox_events`)
			db.fill(t, "PUBLISHED", test.done)
			db.fill(t, "PENDING", test.waiting)
			db.exec(t, `analyze table outbox_events`)
			s := db.open(t, mystore.Config{MaxConns: 1})
			ctx := context.Background()
			ses, err := s.Join(ctx, store.JoinParams{Relay: "r", TTL: 1e12, Grace: 1e12, Destinations: []store.Destination{{Name: "main"}}})
			if err != nil {
				t.Fatal(err)
			}
			leases, err := ses.Acquire(ctx, store.AcquireParams{Destination: "main", Lanes: 64})
			if err != nil || len(leases) != 1 {
				t.Fatalf("acquired %v, %v", leases, err)
			}
			p := store.ClaimParams{Lease: leases[0], MaxRecords: 50, MaxBytes: 1 << 20}
			read := mystore.RowsRead(t, s, func() {
				c, err := ses.Claim(ctx, p)
				if err != nil || len(c.Records) != 50 {
					t.Fatalf("claimed %d, %v", len(c.Records), err)
				}
				if err := ses.Commit(ctx, store.CommitParams{Lease: leases[0], Start: []*store.Claim{c}}); err != nil {
					t.Fatal(err)
				}
				o := make([]store.Outcome, len(c.Records))
				for i := range o {
					o[i].State = store.Published
				}
				if err := ses.Commit(ctx, store.CommitParams{Lease: leases[0], Settle: []store.Settlement{{Claim: c, Outcomes: o}}}); err != nil {
					t.Fatal(err)
				}
				p.Kind = store.Due
				if _, err := ses.Claim(ctx, p); err != nil {
					t.Fatal(err)
				}
			})
			if read > 500 {
				t.Errorf("%s: %d rows are read to send 50", test.name, read)
			}
			if err := ses.Leave(ctx); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// During a redrive, a claim reads the waiting events but not the FAILED ones.
func TestClaimSkipsFailedEvents(t *testing.T) {
	onEach(t, func(t *testing.T, db *testDB) {
		const failed, waiting = 10_000, 2000
		ctx, s := t.Context(), db.open(t, mystore.Config{MaxConns: 1})
		ses, err := s.Join(ctx, store.JoinParams{Relay: "r", TTL: 1e12, Grace: 1e12, Destinations: []store.Destination{{Name: "main"}}})
		if err != nil {
			t.Fatal(err)
		}
		leases, err := ses.Acquire(ctx, store.AcquireParams{Destination: "main", Lanes: 64})
		if err != nil || len(leases) != 1 {
			t.Fatalf("acquired %v, %v", leases, err)
		}
		db.fill(t, "PENDING", waiting)
		db.fill(t, "FAILED", failed)
		db.exec(t, `insert into outbox_exceptions (source, row_id, event_key, lane, state, live, holds)
			select 'outbox_events', unhex(hex(id | 1 << 63)), '', 0, if(state = 'FAILED', state, 'WAITING'), state = 'PENDING', 0 from outbox_events`)
		db.exec(t, `analyze table outbox_exceptions`)
		read := mystore.RowsRead(t, s, func() {
			c, err := ses.Claim(ctx, store.ClaimParams{Lease: leases[0], Kind: store.Due, MaxRecords: 50, MaxBytes: 1 << 20})
			if err != nil || len(c.Records) != 50 {
				t.Fatalf("claimed %+v, %v", c, err)
			}
		})
		if read > waiting+1000 {
			t.Errorf("%d rows were read for %d waiting events", read, waiting)
		}
		if err := ses.Leave(ctx); err != nil {
			t.Fatal(err)
		}
	})
}

// fill inserts events of many keys, in a state.
func (db *testDB) fill(t testing.TB, state string, n int) {
	t.Helper()
	for n > 0 {
		rows := make([]string, min(n, 5000))
		for i := range rows {
			rows[i] = fmt.Sprintf("('a', 'k%d', 'T', '{}', null, '%s')", i%1000, state)
		}
		db.exec(t, `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload, event_key, state) values `+strings.Join(rows, ", "))
		n -= len(rows)
	}
}

// An event that a plain INSERT has given no id has one all the same: the same each
// time, not that of a row of the same number in another outbox, and people find it
// by it.
func TestEventsWithoutAnID(t *testing.T) {
	onEach(t, func(t *testing.T, db *testDB) {
		insert, err := migrate.PlainInsert(migrate.Options{Dialect: outrider.MySQL})
		if err != nil {
			t.Fatal(err)
		}
		s := db.open(t, mystore.Config{})
		ctx := context.Background()
		ids := map[string]bool{}
		for i := range 3 {
			db.exec(t, insert, "order", fmt.Sprint(i), "Placed", []byte("{}"), sql.NullString{})
		}
		ses, err := s.Join(ctx, store.JoinParams{Relay: "r", TTL: 1e12, Grace: 1e12, Destinations: []store.Destination{{Name: "main"}}})
		if err != nil {
			t.Fatal(err)
		}
		leases, err := ses.Acquire(ctx, store.AcquireParams{Destination: "main", Lanes: 64})
		if err != nil || len(leases) != 1 {
			t.Fatalf("acquired %v, %v", leases, err)
		}
		for range 2 {
			c, err := ses.Claim(ctx, store.ClaimParams{Lease: leases[0], MaxRecords: 50, MaxBytes: 1 << 20})
			if err != nil || len(c.Records) != 3 {
				t.Fatalf("claimed %d, %v", len(c.Records), err)
			}
			for _, r := range c.Records {
				if id, err := outrider.ParseID(r.ID); err != nil || id != r.ID {
					t.Errorf("id %q: %v", r.ID, err)
				}
				ids[r.ID] = true
				found, err := s.Show(ctx, r.ID)
				if err != nil || len(found) != 1 || found[0].Record.Row != r.Row {
					t.Errorf("show %s: %+v, %v", r.ID, found, err)
				}
			}
			ses.Forget(c)
		}
		if len(ids) != 3 {
			t.Errorf("3 events have %d ids: %v", len(ids), ids)
		}
		if err := ses.Leave(ctx); err != nil {
			t.Fatal(err)
		}
	})
}

// So is the next of slow tasks in a table that a team has made, however many there are of
// each kind.
func TestPlansOfTasks(t *testing.T) {
	onEach(t, func(t *testing.T, db *testDB) {
		if _, err := migrate.Up(context.Background(), db.DB, migrate.Options{Dialect: outrider.MySQL, Set: migrate.Rows}); err != nil {
			t.Fatal(err)
		}
		db.exec(t, `create table jobs (id binary(16) primary key, status enum('PENDING','PROCESSING','COMPLETED','FAILED') not null, attempt_count int not null,
			attempted_at timestamp(6) null, created_at timestamp(6) not null, version bigint not null, key (status, attempted_at, created_at))`)
		table := rowstore.Table{Name: "jobs", Order: []string{"created_at"}, Status: &rowstore.Status{Publishing: "PROCESSING", Published: "COMPLETED", Failed: "FAILED"},
			Attempts: "attempt_count", AttemptsCount: "claims", ClaimedAt: "attempted_at", Version: "version"}
		const many, few = 20_000, 20
		for _, n := range []struct{ done, waiting, tried int }{{many, few, few}, {few, many, few}, {few, few, many}} {
			db.exec(t, `truncate jobs`)
			for _, rows := range []struct {
				status, attempted string
				n                 int
			}{{"COMPLETED", `now(6)`, n.done}, {"PENDING", `null`, n.waiting}, {"PENDING", `now(6) - interval 1 hour`, n.tried}} {
				values := make([]string, rows.n)
				for i := range values {
					values[i] = fmt.Sprintf(`(unhex(replace(uuid(), '-', '')), '%s', 1, %s, now(6) - interval %d second, 0)`, rows.status, rows.attempted, i)
				}
				db.exec(t, `insert into jobs values `+strings.Join(values, ", "))
			}
			db.exec(t, `analyze table jobs`)
			s, err := mystore.OpenTable(t.Context(), mystore.Config{DSN: db.dsn, MaxConns: 1}, table)
			if err != nil {
				t.Fatal(err)
			}
			q, err := s.Tasks(t.Context(), "main", time.Second)
			if err != nil {
				t.Fatal(err)
			}
			read := mystore.RowsRead(t, s, func() {
				for range 2 * few {
					if x, _, err := onetype.Take(t.Context(), q, onetype.Params{}); err != nil || len(x) == 0 {
						t.Fatalf("took %v, %v", x, err)
					}
				}
			})
			if read > 30*few {
				t.Errorf("%+v: %d rows are read for %d tasks", n, read, 2*few)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// A claim of outbox_tasks reads only the first tasks of each group, in both of its index ranges.
func TestPlansOfOutboxTasks(t *testing.T) {
	onEach(t, func(t *testing.T, db *testDB) {
		if _, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: outrider.MySQL, Set: migrate.Tasks}); err != nil {
			t.Fatal(err)
		}
		const many, claims = 2000, 10
		for _, kind := range []string{`'plain', ''`, `'grouped', 'a'`, `'grouped', 'b'`} {
			for _, due := range []string{`null, null`, `1, 1`} {
				db.exec(t, `insert into outbox_tasks (task_type, group_key, available_at, reached_at) values `+strings.Repeat(`, (`+kind+`, `+due+`)`, many)[2:])
			}
		}
		s, err := mystore.OpenTable(t.Context(), mystore.Config{DSN: db.dsn, MaxConns: 1}, rowstore.OutboxTasks)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		q, err := s.Tasks(t.Context(), "main", time.Second)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"plain", "grouped"} {
			read := mystore.RowsRead(t, s, func() {
				for range claims {
					if x, _, err := onetype.Take(t.Context(), q, onetype.Params{Type: name, Size: 2}); err != nil || len(x) == 0 {
						t.Fatalf("took %v, %v", x, err)
					}
				}
			})
			if read >= many {
				t.Errorf("%s: %d claims read %d rows", name, claims, read)
			}
		}
	})
}
