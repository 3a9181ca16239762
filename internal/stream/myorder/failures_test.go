package myorder_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
)

func TestSequencersThatAdvanceAtOnce(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		unpipelined := myorder.New(sqldb.New(o.db.Pool, outrider.MySQL, sqldb.Options{}), myorder.Config{Batch: 3})
		defer unpipelined.Close()
		var writers, sequencers sync.WaitGroup
		done := make(chan struct{})
		for _, s := range []*myorder.Sequencer{unpipelined, o.sequencer(o.dsn, myorder.Config{})} {
			s.Eager()
			sequencers.Go(func() {
				for {
					if _, err := s.Poll(t.Context()); err != nil {
						t.Error(err)
						return
					}
					select {
					case <-done:
						return
					default:
					}
				}
			})
		}
		for w := range 4 {
			conn := o.session()
			writers.Go(func() {
				for i := range 40 {
					statement := fmt.Sprintf("begin; %s values ('a', '%d', 'T'); do sleep(%d / 1000); %s", insertInto, w, (i*7+w*3)%20, []string{"rollback", "commit"}[min(i%8, 1)])
					if _, err := conn.ExecContext(t.Context(), statement); err != nil {
						t.Error(err)
					}
				}
			})
		}
		go func() { writers.Wait(); close(done) }()
		defer sequencers.Wait()
		testkit.Until(o.t, "all events have been read", func() bool { o.drain(); return len(o.read) >= 4*35 })
		sequencers.Wait()
		o.closeGaps(0)
		o.wantComplete()
		o.wantWarning()
		last := map[int64]int64{}
		for _, id := range o.read {
			key := o.number("select aggregate_id from outbox_events where id = ?", id)
			if id < last[key] {
				t.Errorf("row %d of key %d follows row %d", id, key, last[key])
			}
			last[key] = id
		}
	})
}

func TestAmbiguousCommit(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		proxy := o.proxied()
		loseWrite := func() {
			t.Helper()
			before := o.seq.End()
			proxy.LoseAnswer(func(request []byte) bool { return bytes.Contains(request, []byte("update outbox_stream set version")) })
			if end, err := o.seq.Advance(t.Context()); err == nil || end != before {
				t.Fatalf("the end moved from %d to %d; error %v", before, end, err)
			}
			testkit.Until(o.t, "the write has committed", func() bool { return o.number("select end_position from outbox_stream") > before })
		}
		first := o.exec(insertOne)
		loseWrite()
		o.wantNext(first)
		slow, late := o.begin()
		second := o.exec(insertOne)
		loseWrite()
		o.wantNext(second)
		o.run(slow, "commit")
		loseWrite()
		o.wantNext(late)
		o.wantComplete()
	})
}

// user creates a user with all privileges on the database, and returns its name and DSN.
func (o *outbox) user() (name, dsn string) {
	name = "order_" + rand.Text()[:20]
	o.exec("create user "+name+" identified by 'secret'", "grant all on "+o.database()+".* to "+name)
	o.t.Cleanup(func() { _, _ = o.db.Pool.Exec("drop user " + name) }) // the name is never used again
	u, err := url.Parse(o.dsn)
	o.must(err)
	u.User = url.UserPassword(name, "secret")
	return name, u.String()
}

func TestProcessPrivilege(t *testing.T) {
	bothServers(t, func(t *testing.T, o *outbox) {
		user, dsn := o.user()
		var log bytes.Buffer
		o.seq = o.sequencer(dsn, myorder.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		o.seq.Eager()
		withoutPrivilege := func() {
			t.Helper()
			o.wantOpen(o.hole())
			o.wantWarning("PROCESS", "GRANT")
			if err := myorder.CheckProcess(open(t, dsn).With(t.Context())); !errors.Is(err, myorder.ErrNoProcess) {
				t.Fatalf("CheckProcess: %v", err)
			}
		}
		withoutPrivilege()
		if n := strings.Count(log.String(), "lacks the PROCESS privilege"); n != 1 {
			t.Errorf("logged %d times: %s", n, &log)
		}

		o.exec("grant process on *.* to " + user)
		o.closeGaps(0)
		o.wantWarning()

		// A session keeps a global privilege. It must then still see the statements of other users.
		o.exec("revoke process on *.* from " + user)
		g := o.newGate()
		o.wantReservedID(g, func() func() {
			return o.background(o.session(), insertInto+"values ('a', 'k', 'T'), ('a', 'k', "+g.pass+")")
		})
		o.seq = o.sequencer(dsn, myorder.Config{})
		o.seq.Eager()
		withoutPrivilege()

		role := user + "_r"
		o.exec("create role "+role, "grant process on *.* to "+role, "grant "+role+" to "+user)
		t.Cleanup(func() { _, _ = o.db.Pool.Exec("drop role " + role) }) // the name is never used again
		withoutPrivilege()
		mariaDB := o.number("select version() like '%MariaDB%'") == 1
		o.exec("set default role " + role + map[bool]string{false: " to ", true: " for "}[mariaDB] + user)
		o.closeGaps(0)
		o.wantWarning()

		// A running session may lose the privilege of a role at once.
		o.exec("revoke process on *.* from " + role)
		g = o.newGate()
		wait := o.background(o.session(), insertInto+"values ('a', 'k', 'T'), ('a', 'k', "+g.pass+")")
		o.untilState("User lock")
		o.wantOpen(o.exec(insertOne) - 1)
		g.open()
		wait()
		o.wantComplete()
	})
}

func (o *outbox) wantHalted(reason string) {
	o.t.Helper()
	_, err := o.seq.Advance(o.t.Context())
	if !errors.Is(err, myorder.ErrHalted) || !containsAll(err.Error()+outrider.Hint(err), reason, "outrider rebase") {
		o.t.Fatalf("want a halt because of %q, got %v", reason, err)
	}
	// The halt is stored, so it also stops a process that has not seen the cause.
	if err := o.sequencer(o.dsn, myorder.Config{}).Check(o.t.Context()); !errors.Is(err, myorder.ErrHalted) || !o.status().NeedsRebase {
		o.t.Fatalf("another sequencer: %v", err)
	}
}

// rebase checks that the rows with the given event types, and no others, are then read in that order
// under IDs above used.
func (o *outbox) rebase(used int64, types ...string) {
	o.t.Helper()
	for _, dry := range []bool{true, false} {
		r, err := myorder.Rebase(o.t.Context(), o.db, dry)
		if o.must(err); r.Moved != int64(len(types)) || r.Changed == dry {
			o.t.Fatalf("dry %t: %+v, want %d rows moved", dry, r, len(types))
		}
	}
	o.exec(insertInto + "values ('a', 'k', 'next')")
	var got []string
	for _, id := range o.drain() {
		var eventType string
		if o.must(o.q.Row([]any{&eventType}, "select event_type from outbox_events where id = ?", id)); id <= used {
			o.t.Errorf("ID %d is used again", id)
		}
		got = append(got, eventType)
	}
	if want := append(types, "next"); !slices.Equal(got, want) {
		o.t.Fatalf("read %q, want %q", got, want)
	}
	o.closeGaps(0)
	o.must(o.seq.Sweep(o.t.Context()))
	o.must(o.seq.Check(o.t.Context()))
	o.wantWarning()
}

func (o *outbox) insertTypes(types ...string) {
	for _, eventType := range types {
		o.exec(insertInto + "values ('a', 'k', '" + eventType + "')")
	}
}

func TestTruncateHaltsUntilRebase(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		slow, _ := o.begin()
		o.insertTypes("old", "old")
		o.drain()
		o.run(slow, "commit") // a late row, whose ID is used again
		o.drain()
		o.exec("truncate outbox_events")
		o.insertTypes("a", "b")
		if !o.status().NeedsRebase {
			t.Error("Inspect does not notice the counter by itself")
		}
		if err := o.seq.Check(t.Context()); !errors.Is(err, myorder.ErrHalted) {
			t.Fatalf("Check: %v", err)
		}
		o.insertTypes("c", "d") // the counter passes the old end
		o.wantHalted("the next row ID of outbox_events is 3, but ID 3 has been used")
		o.rebase(3, "a", "b", "c", "d")
	})
}

func TestTableTruncatedAndRefilledBetweenTwoPolls(t *testing.T) {
	eachServer(t, func(_ *testing.T, o *outbox) {
		for _, topIsHole := range []bool{false, true} {
			o.exec("truncate outbox_events", "delete from outbox_stream", "delete from outbox_stream_marks")
			o.position = 0
			o.insertTypes("old", "old", "old")
			o.drain()
			o.exec("truncate outbox_events")
			o.insertTypes("a", "b")
			if topIsHole {
				o.run(o.session(), "begin", insertOne, "rollback")
				o.insertTypes("c", "d")
			} else {
				o.insertTypes("c", "d")
			}
			o.wantHalted("was created after its ID had been passed")
			o.rebase(3, "a", "b", "c", "d")
		}
	})
}

func TestRestoreOfOnlyTheEvents(t *testing.T) {
	eachServer(t, func(_ *testing.T, o *outbox) {
		o.insertTypes("kept", "kept", "lost", "lost", "lost")
		o.drain()
		o.exec("delete from outbox_events where id > 2", "alter table outbox_events auto_increment = 1")
		o.insertTypes("a")
		o.seq = o.sequencer(o.dsn, myorder.Config{})
		o.wantHalted("the next row ID")
		o.rebase(5, "a")
	})
}

// The new primary lacks the last events and the last changes of the order.
func TestFailoverThatLosesCommits(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		proxy := o.proxied()
		for _, otherRelayFirst := range []bool{false, true} {
			o.insertTypes("kept")
			o.drain()
			kept, position := o.seq.View().High, o.position
			o.exec("drop table if exists replica", "create table replica like outbox_stream", "insert into replica select * from outbox_stream")
			o.insertTypes("lost", "lost")
			o.drain()
			proxy.Cut()
			o.exec("delete from outbox_stream", "insert into outbox_stream select * from replica",
				fmt.Sprint("delete from outbox_events where id > ", kept), "alter table outbox_events auto_increment = 1")
			o.position = position
			other := o.sequencer(o.dsn, myorder.Config{})
			for _, eventType := range []string{"a", "b", "c"} {
				if o.insertTypes(eventType); otherRelayFirst {
					_, err := other.Advance(t.Context())
					o.must(err)
				}
			}
			if !otherRelayFirst {
				o.wantHalted("has lost commits")
				o.rebase(kept+2, "a", "b", "c")
				continue
			}
			o.wantHalted("was created after its ID had been passed")
			_, err := myorder.Rebase(t.Context(), o.db, false)
			o.must(err)
			o.wantNext(kept+1, kept+2, kept+3) // they have valid positions, which the restarted relay reads
		}
	})
}

func TestDeletingRowsIsNotMistakenForReuse(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		o.seq.Eager()
		slow, _ := o.begin()
		o.exec(insertOne)
		o.drain()
		o.run(slow, "commit")
		o.drain()
		for _, statement := range []string{
			"update outbox_events set created_at = created_at - interval 1 day",
			"delete from outbox_events order by id desc limit 1",
			"delete from outbox_events",
			"alter table outbox_events force",
		} {
			o.exec(statement)
			o.wantNext(o.exec(insertOne))
		}
		if n := o.number("select count(*) from outbox_stream_late"); n != 0 {
			t.Errorf("the sweep left %d late positions of deleted rows", n)
		}
		_, err := migrate.Truncate(t.Context(), o.db.Pool, migrate.Options{Dialect: outrider.MySQL})
		o.must(err)
		o.position = 0
		o.wantNext(o.exec(insertOne))
		o.wantWarning()
	})
}

func TestSweepReportsExplicitIDsAndRebaseDeliversThem(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		var log bytes.Buffer
		o.seq = o.sequencer(o.dsn, myorder.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		o.exec(insertIDs(12000, "n + (n > 10) + (n > 11000)"))
		slow, _ := o.begin()
		o.exec(insertOne)
		o.closeGaps(1)
		o.must(o.seq.Sweep(t.Context()))
		o.run(slow, "commit") // late, but no stray
		o.exec(insertWith+"values (11, 'a', 'k', 'x'), (11002, 'a', 'k', 'y')", insertOne)
		o.drain()
		for i, want := range []int64{1, 1, 2, 2, 2, 2} { // each sweep examines 5,000 rows
			if o.must(o.seq.Sweep(t.Context())); o.status().Strays != want {
				t.Fatalf("sweep %d: %+v, want %d strays", i, o.status(), want)
			}
		}
		o.wantWarning("2 in total, such as 11,11002", "outrider rebase")
		if n := strings.Count(log.String(), "already passed"); n != 2 {
			t.Errorf("logged %d times: %s", n, &log)
		}
		o.rebase(o.seq.View().High, "x", "y")
	})
}
