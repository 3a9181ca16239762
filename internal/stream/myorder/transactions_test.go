package myorder_test

import (
	"database/sql"
	"fmt"
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestLateEventPrecedesTheNewRowsOfItsSnapshot(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		slow, late := o.begin()
		o.wantNext(o.exec(insertOne))
		o.wantOpen(late)
		before := o.seq.View()
		o.run(slow, "commit")
		o.wantNext(late, o.exec(insertOne))
		o.wantComplete()

		// An older View still describes its own range, although the row is now visible.
		events, err := myorder.Read(o.q, before, myorder.Range{UpTo: o.seq.End(), Columns: "e.id"}, scanPositioned)
		if o.must(err); !slices.Equal(events, []positioned{{2 << myorder.Shift, 2}}) {
			t.Errorf("the older View reads %v", events)
		}
		if v := o.seq.View(); v.Gaps() != 0 || v.LastLate != 2<<myorder.Shift+1 {
			t.Errorf("%d gaps, last late position %d", v.Gaps(), v.LastLate)
		}
	})
}

func TestEveryWayToReadPositionsAgrees(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		slow, _ := o.begin()
		o.run(slow, insertInto+`values ('a', 'other', 'T'), ('a', 'k ', 'T')`)
		unsequenced, inGap := o.begin()
		o.run(o.session(), "set auto_increment_increment = 3", insertOne, insertOne, insertOne, insertInto+`values ('a', 'other', 'T')`)
		o.drain()
		o.run(slow, "commit", insertOne)
		o.drain()
		o.run(unsequenced, "commit")
		above := o.exec(insertOne)

		v, err := myorder.Load(o.q)
		o.must(err)
		all, err := myorder.Read(o.q, v, myorder.Range{UpTo: v.End, Columns: "e.id"}, scanPositioned)
		o.must(err)
		positions, err := v.Positions(o.q, append(slices.Clone(o.read), inGap, above))
		if o.must(err); len(all) != 8 || len(positions) != 8 {
			t.Fatalf("read %v; positions %v", all, positions)
		}
		for _, e := range append(slices.Clone(all), positioned{0, inGap}, positioned{0, above}) {
			for _, expression := range []string{v.PositionSQL("e.id", e.id, e.id), myorder.StoredPositionSQL("e.id")} {
				if got := o.number(`select coalesce(`+expression+`, 0) from outbox_events e where id = ?`, e.id); got != e.position || got != positions[e.id] {
					t.Errorf("row %d: position %d by SQL, %d by Positions, %d by Read", e.id, got, positions[e.id], e.position)
				}
			}
		}
		ofKey := slices.DeleteFunc(slices.Clone(all), func(e positioned) bool {
			return o.number(`select order_key = 'k' from outbox_events where id = ?`, e.id) == 0
		})
		for key, want := range map[string][]positioned{"": all, "k": ofKey} {
			for i := range want {
				r := myorder.Range{After: want[i].position - 1, UpTo: v.End, Columns: "e.id", Where: "e.event_type = ?", Args: []any{"T"}, Limit: 3}
				if key != "" {
					r.Key = []byte(key)
				}
				got, err := myorder.Read(o.q, v, r, scanPositioned)
				if o.must(err); !slices.Equal(got, want[i:min(i+3, len(want))]) {
					t.Errorf("key %q after %d: read %v of %v", key, r.After, got, want)
				}
			}
		}
	})
}

func TestOpenTransactionsAndLongQueriesKeepOnlyTheirOwnGaps(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		g := o.newGate()
		wait := o.background(o.session(), "do "+g.pass)
		o.untilState("User lock")
		o.run(o.session(), "set transaction isolation level repeatable read", "start transaction with consistent snapshot")
		before := o.hole()
		slow, late := o.begin()
		adjacent := o.hole()
		o.closeGaps(1)
		testkit.Until(o.t, "only the open transaction has a gap", func() bool {
			o.must(o.seq.Retire(t.Context()))
			return !o.seq.View().Pending(before) && !o.seq.View().Pending(adjacent)
		})
		o.wantOpen(late)
		o.run(slow, "commit")
		o.wantNext(late)
		g.open()
		wait()
	})
}

func TestSavepoints(t *testing.T) {
	bothServers(t, func(t *testing.T, o *outbox) {
		tx := o.session()
		o.run(tx, "begin", "savepoint s", insertOne, "rollback to s")
		o.exec(insertOne)
		o.closeGaps(0)

		// A dirty read does not see this row until the second rollback.
		hidden := o.run(tx, insertOne, "savepoint s")
		o.run(tx, fmt.Sprint("delete from outbox_events where id = ", hidden))
		o.exec(insertOne)
		o.hole()
		o.closeGaps(1)
		o.wantOpen(hidden)
		o.run(tx, "rollback to s", "commit")
		o.wantNext(hidden)
		o.wantComplete()
	})
}

func TestPreparedXA(t *testing.T) {
	bothServers(t, func(t *testing.T, o *outbox) {
		for _, disconnect := range []bool{false, true} {
			xid := fmt.Sprintf("'%.60s'", o.database())
			tx := o.session()
			late := o.run(tx, "xa start "+xid, insertOne, "xa end "+xid, "xa prepare "+xid)
			t.Cleanup(func() { _, _ = o.db.Pool.Exec("xa rollback " + xid) }) // fails unless the test did
			if disconnect {
				var id int64
				o.must(tx.QueryRowContext(t.Context(), "select connection_id()").Scan(&id))
				sqldb.DiscardConn(tx)
				testkit.Until(o.t, "the session has ended", func() bool {
					return o.number(`select count(*) from information_schema.processlist where id = ?`, id) == 0
				})
				tx = o.session()
			}
			o.exec(insertOne)
			o.hole()
			o.closeGaps(1)
			o.wantOpen(late)
			testkit.Until(o.t, "the transaction has committed", func() bool { // the server detaches it asynchronously
				_, err := tx.ExecContext(t.Context(), "xa commit "+xid)
				return err == nil
			})
			o.wantNext(late)
		}
	})
}

// The server refreshes innodb_trx only after 100 ms without a reader, so a monitor that polls it can
// hide a transaction indefinitely.
func TestTransactionThatInnodbTrxDoesNotShow(t *testing.T) {
	bothServers(t, func(_ *testing.T, o *outbox) {
		monitor := func() { o.number(`select count(*) from information_schema.innodb_trx`) }
		monitor()
		slow, late := o.begin()
		o.exec(insertOne)
		for range 5 {
			monitor()
			o.wantOpen(late)
		}
		o.run(slow, "commit")
		o.wantNext(late)
	})
}

// A gate blocks statements that evaluate pass.
type gate struct {
	pass string
	open func()
}

func (o *outbox) newGate() gate {
	conn, name := o.session(), fmt.Sprintf("'%.60s'", o.database())
	o.run(conn, "do get_lock("+name+", 120)")
	return gate{"(get_lock(" + name + ", 120) + release_lock(" + name + "))", func() { o.run(conn, "do release_lock("+name+")") }}
}

// wantReservedID starts a statement that blocks while it holds an ID for which it has written no row.
// start returns a function that waits for the statement.
func (o *outbox) wantReservedID(g gate, start func() (wait func())) {
	o.t.Helper()
	wait := start()
	o.untilState("User lock")
	reserved := o.exec(insertOne) - 1
	o.wantOpen(reserved)
	g.open()
	wait()
	testkit.Until(o.t, "the reserved ID has been read", func() bool { return slices.Contains(o.drain(), reserved) })
	o.closeGaps(0)
	o.wantComplete()
}

func TestStatementThatHasReservedAnID(t *testing.T) {
	bothServers(t, func(_ *testing.T, o *outbox) {
		g := o.newGate()
		blocking := insertInto + "values ('a', 'k', 'T'), ('a', 'k', " + g.pass + ")"
		g.open()
		o.exec("create table orders (id int)",
			"create procedure enqueue() begin do 1; "+blocking+"; end",
			"create function enqueued() returns int no sql begin "+blocking+"; return 1; end",
			"create trigger on_order after insert on orders for each row "+blocking,
			// On MariaDB, each statement of a function restarts TIME in the process list.
			"create function waits() returns int no sql begin declare n int; select 1 into n; select "+g.pass+" into n; return n; end")
		for _, statement := range []string{
			blocking,
			"call enqueue()",
			"select enqueued()",
			"insert into orders values (1)",
			insertInto + "values ('a', 'k', 'T'), ('a', 'k', waits())",
			fmt.Sprintf("prepare p from %q; execute p", blocking),
			"set timestamp = 1000; " + blocking,
			"set timestamp = unix_timestamp() + 1000; " + blocking,
		} {
			o.t.Log(statement)
			o.wantReservedID(o.newGate(), func() func() { return o.background(o.session(), statement) })
		}
	})
}

func TestInsertSelect(t *testing.T) {
	eachServer(t, func(_ *testing.T, o *outbox) {
		o.exec(insertInto+"select 'a', 'k', 'T' from "+series(9), insertOne) // reserves 15 IDs
		o.drain()
		o.closeGaps(0)
		o.wantComplete()
		if o.number("select @@innodb_autoinc_lock_mode") == 2 { // otherwise no INSERT can overtake it
			o.wantBlockedInsertSelect()
		}
	})
}

func (o *outbox) wantBlockedInsertSelect() {
	g := o.newGate()
	o.exec("create table numbers (n int primary key)", "insert into numbers values (1), (2), (3)")
	o.wantReservedID(g, func() func() {
		return o.background(o.session(), insertInto+"select 'a', 'k', if(n = 3, "+g.pass+", 0) from numbers")
	})
}

// The INSERT gets its ID and then waits for a gap lock, so it has no row at all.
func TestStatementBlockedBeforeItsFirstRow(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		blocked := o.exec(insertOne) + 1
		lock := func() *sql.Conn {
			conn := o.session()
			o.run(conn, "set transaction isolation level repeatable read", "begin", fmt.Sprintf("select id from outbox_events where id = %d for update", blocked))
			return conn
		}
		first, writer := lock(), o.session()
		o.run(writer, "set innodb_lock_wait_timeout = 120")
		wait := o.background(writer, insertOne)
		testkit.Until(o.t, "the INSERT has its ID", func() bool {
			var name, definition string
			o.must(o.q.Row([]any{&name, &definition}, "show create table outbox_events"))
			return containsAll(definition, fmt.Sprint("AUTO_INCREMENT=", blocked+1))
		})
		o.run(first, insertOne)
		second := lock()
		o.run(first, "commit")
		o.wantOpen(blocked)
		o.run(second, "commit")
		wait()
		o.wantNext(blocked)
	})
}

func TestRetireKeepsACommittedRowBetweenTwoRollbacks(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		o.drain()
		rolledBack, _ := o.begin()
		slow, late := o.begin()
		o.run(rolledBack, insertOne, "rollback", insertOne)
		o.drain()
		o.run(slow, "commit")
		testkit.Until(o.t, "the rollbacks are closed", func() bool {
			o.must(o.seq.Retire(t.Context()))
			return !o.seq.View().Pending(late-1) && !o.seq.View().Pending(late+1)
		})
		o.wantNext(late)
	})
}
