package myorder_test

import (
	"cmp"
	"database/sql"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/mystore"
)

// OUTRIDER_GAPS sets the number of times that the job alternates with other writers.
func TestBatchJobAmongOtherWriters(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		count, err := strconv.Atoi(cmp.Or(os.Getenv("OUTRIDER_GAPS"), "5000"))
		o.must(err)
		job, g := o.session(), o.newGate()
		o.run(job, "begin", insertIDs(count, "3 * n - 2"))
		o.exec(insertIDs(2*count, "n + (n + 1) div 2"))
		// Like a backup, this statement uses the table, so no gap can close.
		report := o.background(o.session(), "select "+g.pass+" from outbox_events limit 1")
		o.untilState("User lock")

		to := memsink.New(memsink.Config{})
		await := func(what string, n int) {
			t.Helper()
			began := time.Now()
			for got := 0; got < n; {
				testkit.Until(t, what+" to arrive", func() bool { return to.Len() > got })
				got = to.Len()
			}
			t.Logf("%s arrived in %v", what, time.Since(began))
		}
		stop := o.startRelay(to, &hintLog{})
		await("the other events", 2*count)
		o.hole()
		await("one more event", 2*count+1)

		s, err := mystore.OpenStream(t.Context(), mystore.Config{DSN: o.dsn})
		o.must(err)
		status, err := s.Status(t.Context())
		if o.must(cmp.Or(err, s.Close())); status.OpenGaps < count || len(status.Warnings) > 0 {
			t.Errorf("%d gaps, with the warnings %q", status.OpenGaps, status.Warnings)
		}
		g.open()
		report()
		o.run(job, "commit", insertInto+"values ('a', 'k', 'Last')")
		await("the job's events", 3*count+2)
		o.must(stop())
		messages, ids := to.Messages(), map[string]bool{}
		for _, m := range messages {
			ids[m.ID] = true
		}
		if last := messages[len(messages)-1]; len(ids) != 3*count+2 || len(messages) != len(ids) || last.Type != "Last" {
			t.Errorf("%d messages with %d IDs, of which the last has the type %s", len(messages), len(ids), last.Type)
		}
	})
}

func TestGapsCloseBehindABatchJob(t *testing.T) {
	eachServer(t, func(_ *testing.T, o *outbox) {
		const count = 9000 // more than one probe examines
		job := o.session()
		o.run(job, "begin", insertIDs(count, "3 * n - 2"))
		o.exec(insertIDs(2*count, "n + (n + 1) div 2"))
		o.drain()
		o.hole()
		o.closeGaps(count)
		o.run(job, "rollback")
		o.closeGaps(0)
		o.wantComplete()
	})
}

// A transaction that commits while a poll reads its gaps must not be seen in part.
func TestCommitDuringAPollOfManyGaps(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		const count, writers = 5000, 8
		o.run(o.session(), "begin", insertIDs(count, "20 * n"))
		var open []*sql.Conn
		for i := range writers { // each has a row in the first gap, and one in the last
			open = append(open, o.session())
			o.run(open[i], "begin", insertIDs(2, fmt.Sprint(i+5, " + (n - 1) * ", 20*(count-1))))
		}
		o.exec(insertIDs(2*count, "20 * ((n + 1) div 2) + 2 - n % 2"))
		o.drain()
		for _, conn := range open {
			committed := o.background(conn, "do sleep(0.02); commit")
			var ids []int64
			// There is no pause between the polls, so that the commit happens during one.
			for end := time.Now().Add(testkit.Patience); len(ids) == 0 && time.Now().Before(end); {
				ids = o.drain()
			}
			if committed(); len(ids) != 2 || ids[0] > ids[1] {
				t.Fatalf("read the rows %v", ids)
			}
		}
	})
}
