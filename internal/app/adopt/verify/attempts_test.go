package verify

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/observed"
	"github.com/outrider-dev/outrider/rowstore"
)

// judgeTasks compares the rows with a mapping for workers, in which BUSY marks a claim and DRAFT is ignored.
func (l *timeline) judgeTasks() (r Report) {
	table := rowstore.Table{Workers: true, Delivered: "mark", Attempts: "tries", ClaimedAt: "claim", Error: "error", IgnoreStatus: []string{"DRAFT"},
		Status: &rowstore.Status{Column: "status", Pending: "NEW", Publishing: "BUSY", Published: "SENT", Failed: "FAILED"}}
	e := evidence{table: table, patience: 30 * time.Second, shown: display{table: table, dialect: sqldb.For(outrider.Postgres)},
		columns: []rowstore.Column{{Name: "status"}, {Name: "kind"}, {Name: "tries"}, {Name: "claim"}, {Name: "error"}}}
	for _, h := range l.rows {
		if h.last.Values["status"] == "BUSY" {
			h.last.State = observed.Claimed
		}
	}
	e.at(second(45), l.rows).judgeRows(&r)
	return r
}

func TestAttemptsAreNoDifference(t *testing.T) {
	t.Parallel()
	for _, steps := range [][]string{
		{"0 status=NEW tries=1 claim=7 error=timeout"},
		{"0 status=NEW claim=7"},
		{"0 status=NEW kind=rare tries=1"},
		{"0 status=NEW", "1 tries=1 claim=7"},
		{"0 status=NEW", "1 status=BUSY claim=7"},
	} {
		for _, busy := range []bool{true, false} {
			var l timeline
			l.row(existing, steps...)
			if busy {
				l.traffic(func(at float64) float64 { return at + 0.1 })
			}
			if r := l.judgeTasks(); len(r.Differences)+len(r.Undecided) > 0 {
				t.Errorf("%q, with other rows: %t: %+v", steps, busy, r)
			}
		}
	}
}

func TestClaimTimeOnInsertHidesNoCondition(t *testing.T) {
	t.Parallel()
	var l timeline
	l.row(created, "0 status=NEW kind=audit claim=7")
	for n := range 40 {
		l.row(created, fmt.Sprint(n+1, " status=NEW claim=7"), fmt.Sprint(n+1, ".1 status=SENT"))
	}
	if r := l.judgeTasks(); len(r.Differences) != 1 || r.Differences[0].Value != `"kind = 'order'"` {
		t.Errorf("want a condition on kind: %+v", r)
	}
}

func TestFixNamesTheKeysThatItNeeds(t *testing.T) {
	t.Parallel()
	for want, steps := range map[string][]string{
		"also remove the value from ignore_status": {"0 status=DRAFT", "1 status=SENT"},
		"also set status.failed to another value":  {"0 status=NEW", "1 status=FAILED", "9 status=SENT"},
		"also map table.created_at":                nil,
	} {
		var l timeline
		delay := 5.1
		if steps != nil {
			l.row(created, steps...)
			delay = 0.1
		}
		l.traffic(func(at float64) float64 { return at + delay })
		if r := l.judgeTasks(); !strings.Contains(fmt.Sprint(r.Differences, r.Undecided), want) {
			t.Errorf("want %q in %+v", want, r)
		}
	}
}
