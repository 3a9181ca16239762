package pauses

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/store"
)

func TestStatesOfWorkersArePublishedAtABoundedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &follower{reporter: newReporter(Table{}, nil)}
		polls := 0
		var next Report
		// poll returns the number of reports that some polls have published.
		poll := func(n int, statesChange bool) (published int) {
			for range n {
				polls++
				if statesChange {
					next.States = []store.WorkerState{{Slot: map[string]time.Duration{"mail": time.Duration(polls)}}}
				}
				f.publish(next)
				if len(f.reporter.changes) > 0 {
					<-f.reporter.changes
					published++
				}
				time.Sleep(pollEvery)
			}
			return published
		}
		if n := poll(60, true); n != 13 {
			t.Errorf("a minute of changes has published %d reports, want the first and one every five seconds", n)
		}
		next.Applied = map[string]int64{"tasks": 1}
		if n := poll(4, true); n != 2 {
			t.Errorf("a pause and the changes after it have published %d reports, want 2", n)
		}
		if n := poll(60, false); n != 1 {
			t.Errorf("a minute without changes has published %d reports, want only the last change", n)
		}
	})
}
