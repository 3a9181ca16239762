//go:build linux

package failover

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// Claims, watchers, monitoring, retention and outcomes wait for the lock. In the long form, renewals do too.
func TestEventsPassALockedTaskTable(t *testing.T) {
	t.Parallel()
	testkit.Timed(t, "the delay of events")
	cases := []scenario{{source{postgres, stream}, deliver}, {source{mySQL, stream}, deliver}, {source{mariaDB, rowLayout}, deliver}}
	period := 25 * time.Second // a claim is renewed after 20 seconds
	if os.Getenv("OUTRIDER_FAILOVER_SCHEDULES") == "" {
		cases, period = cases[:2], 2*time.Second
	}
	concurrently(t, cases, func(t *testing.T, c scenario) {
		s, types := newSite(t, c), []string{"a", "b", "c"}
		destination, endpoint := newReceiver(t, []string{"first"}), newReceiver(t, []string{"first"})
		r := &relay{name: "relay", cli: newCLI(t, "locked.yaml",
			map[string]any{"Engine": c.Engine, "DSN": s.dsn, "Events": destination.url, "Tasks": endpoint.url, "Types": types})}
		r.run("migrate", "up")
		r.start()
		defer r.stop(syscall.SIGKILL)
		var n int
		deliverEvent := func() {
			n++
			s.db.Run(s.insert(event{n, n}))
			await(t, func() error { return destination.checkComplete([]event{{n, n}}) })
		}
		deliverFor := func(period time.Duration) {
			var slowest time.Duration
			for end := time.Now().Add(period); time.Now().Before(end); {
				began := time.Now()
				deliverEvent()
				slowest = max(slowest, time.Since(began))
			}
			t.Logf("the slowest event took %v", slowest)
			if slowest > 5*time.Second { // a statement waits ten seconds for a lock
				t.Fatalf("want at most 5s:\n%s", r.log())
			}
		}
		deliverEvent()

		migration := c.Engine.open(t, s.dsn)
		lock, err := migration.Begin()
		check(t, err)
		defer lock.Rollback()
		endpoint.hold(func() {
			for i, name := range types {
				s.db.Run(fmt.Sprintf("insert into outbox_tasks (task_type, payload) values ('%s', '%d')", name, i))
			}
			testkit.Until(t, "running tasks", func() bool { return len(endpoint.received()) == len(types) })
			_, err := lock.Exec(c.Engine.either("lock table outbox_tasks", "lock tables outbox_tasks write"))
			check(t, err)
			deliverFor(period)
		})
		deliverFor(time.Second)
		check(t, lock.Rollback())
		check(t, migration.Close()) // on MySQL, the lock belongs to the session
		s.db.Await("select count(*) = 3 from outbox_tasks where status = 'DONE' and attempts = 1")
	})
}
