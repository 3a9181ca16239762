package myorder_test

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func containsAll(text string, parts ...string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}

func (o *outbox) poll() myorder.Progress {
	o.t.Helper()
	p, err := o.seq.Poll(o.t.Context())
	o.must(err)
	return p
}

func TestRoundTripsOfAPoll(t *testing.T) {
	testkit.Timed(t, "exact round trips, to which the liveness probe adds after two seconds of silence")
	eachServer(t, func(t *testing.T, o *outbox) {
		proxy := o.proxied()
		o.wantNext(o.exec(insertOne))
		expect := func(what string, trips int, more bool) {
			t.Helper()
			before := proxy.RoundTrips()
			if p := o.poll(); proxy.RoundTrips()-before != trips || p.More != more {
				t.Errorf("%s: %d round trips, want %d; %+v", what, proxy.RoundTrips()-before, trips, p)
			}
		}
		expect("idle", 1, false)
		o.exec(insertOne, insertOne)
		expect("new rows", 2, false)

		brief, _ := o.begin()
		o.exec(insertOne)
		expect("a young hole", 1, true)
		o.run(brief, "commit")
		expect("the hole is filled", 2, false)
		if n := o.number("select count(*) from outbox_stream_late"); n != 0 {
			t.Errorf("%d late rows after a short transaction", n)
		}

		slow, _ := o.begin()
		o.exec(insertOne)
		expect("a young hole", 1, true)
		expect("a new gap", 2, false)
		expect("idle with a gap", 1, false)
		o.run(slow, "commit", insertOne)
		expect("a late row", 2, false)
		o.wantComplete()
	})
}

func TestAutoIncrementIncrement(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		o.drain()
		writer, slow := o.session(), o.session()
		o.run(writer, "set auto_increment_increment = 10, auto_increment_offset = 3")
		write := func() {
			for range 5 {
				o.run(writer, insertOne+strings.Repeat(", ('a', 'k', 'T')", 19))
				o.drain()
			}
		}
		write()
		if v := o.seq.View(); v.Gaps() > 2 {
			t.Errorf("%d gaps for 100 events", v.Gaps())
		}
		late := o.run(slow, "set auto_increment_increment = 7, auto_increment_offset = 2", "begin", insertOne)
		write()
		sameStep := o.session()
		inside := o.run(sameStep, "set auto_increment_increment = 10, auto_increment_offset = 3", "begin", insertOne)
		write()
		if v := o.seq.View(); v.Gaps() > 6 {
			t.Errorf("%d gaps for 300 events", v.Gaps())
		}
		o.closeGaps(2)
		o.run(slow, "commit")
		o.run(sameStep, "commit")
		o.wantNext(late, inside)
		o.closeGaps(0)
		o.wantComplete()
	})
}

func TestHugeJumpInIDs(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		slow, late := o.begin()
		o.exec(insertWith + "values (1 << 46, 'a', 'k', 'T')")
		o.wantNext(1 << 46)
		o.wantOpen(late)
		o.run(slow, "commit")
		o.wantNext(late, o.exec(insertOne))
		o.closeGaps(0)

		o.exec(insertOne, insertWith+"values (1 << 47, 'a', 'k', 'T')")
		_, err := o.seq.Advance(t.Context())
		if err == nil || !containsAll(err.Error()+outrider.Hint(err), "supports IDs up to 140737488355327", "AUTO_INCREMENT") {
			t.Fatalf("got %v", err)
		}
		o.exec("delete from outbox_events where id >= 1 << 47", fmt.Sprint("alter table outbox_events auto_increment = ", o.seq.View().High+1), insertOne)
		o.wantComplete()
	})
}

func TestLateTransactionLargerThanASlot(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		const count = 1<<myorder.Shift + 100
		slow := o.session()
		o.run(slow, "begin", insertIDs(count, "n"))
		top := o.exec(insertOne)
		o.wantOpen(1, count)
		o.run(slow, "commit")
		if ids := o.drain(); len(ids) != count || ids[count-1] != count {
			t.Fatalf("read %d of %d late rows", len(ids), count)
		}
		// The overflow has borrowed the slot of an ID that has not been allocated.
		o.wantOpen(top + 1)
		o.must(o.seq.Check(t.Context()))
		o.wantNext(o.exec(insertOne), o.exec(insertOne))
		o.closeGaps(0)
		o.wantComplete()
	})
}

// OUTRIDER_OLD_ROWS sets the size of the table.
func TestFirstStartOnATableWithManyOldHoles(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		count, err := strconv.Atoi(cmp.Or(os.Getenv("OUTRIDER_OLD_ROWS"), "20000"))
		o.must(err)
		o.exec(insertIDs(count, "n * 3 + crc32(n) % 3"))
		slow, late := o.begin()
		o.exec(insertOne)
		o.seq = myorder.New(o.db, myorder.Config{})
		defer o.seq.Close()
		began := time.Now()
		for high := int64(0); high <= late; high = o.seq.View().High {
			testkit.Until(t, "more rows to have a position", func() bool {
				_, err := o.seq.Advance(t.Context())
				o.must(err)
				return o.seq.View().High > high
			})
		}
		writes := o.number("select version from outbox_stream")
		t.Logf("%d rows: %v, %d writes", count, time.Since(began), writes)
		if writes > int64(count/1000) {
			t.Errorf("%d writes for %d rows", writes, count)
		}
		o.wantOpen(late)
		o.run(slow, "commit")
		o.wantComplete()
	})
}

func TestGapLimitStallsAndLosesNothing(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		o.seq = o.sequencer(o.dsn, myorder.Config{MaxGaps: 4})
		slow := o.session()
		o.run(slow, "begin")
		for range 10 {
			o.run(slow, insertOne)
			o.exec(insertOne, insertOne)
		}
		if ids := o.drain(); len(ids) != 8 || o.seq.View().Gaps() != 4 {
			t.Fatalf("read %v with %d gaps", ids, o.seq.View().Gaps())
		}
		o.wantWarning("not delivered", "limit of 4 open gaps", "open or prepared transactions")
		if !o.status().AtGapLimit {
			t.Error("the status does not report the limit")
		}
		if p := o.poll(); p.More || p.Pause == 0 {
			t.Errorf("a stalled poll returned %+v", p)
		}
		o.run(slow, "commit")
		o.wantComplete()
		o.must(o.seq.Retire(t.Context()))
		o.wantWarning()
	})
}

// With thousands of ranges, an optimizer that gives up would scan the table at each poll.
func TestPollWithManyGapsReadsOnlyTheGaps(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		const old, count = 30000, 4200
		o.exec(insertIDs(old, "n"))
		slow := o.session()
		o.run(slow, "begin", insertIDs(count, fmt.Sprint(old, " + 4 * n - 3")), insertIDs(count, fmt.Sprint(old, " + 4 * n - 2")))
		o.exec(insertIDs(count, fmt.Sprint(old, " + 4 * n - 1")), insertIDs(count, fmt.Sprint(old, " + 4 * n")))
		if o.drain(); o.seq.View().Gaps() != count {
			t.Fatalf("%d gaps", o.seq.View().Gaps())
		}
		before, began := o.seq.RowsRead(t), time.Now()
		o.poll()
		took, read := time.Since(began), o.seq.RowsRead(t)-before
		if t.Logf("a poll took %v and read %d rows", took, read); read > 3*count {
			t.Errorf("a poll read %d rows", read)
		}
		o.run(slow, "commit")
		o.wantComplete()
	})
}
