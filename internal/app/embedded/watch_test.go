package embedded

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestHungApplicationLeavesItsWorkToOthers(t *testing.T) {
	t.Parallel()
	for dialect := range shopDatabases {
		t.Run(dialect, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, dialect)
			settings := Settings{Mode: modeRun, DSN: s.dsn, Client: "node", CreateTables: true,
				Listeners: []Listener{{Name: "view"}}, Tasks: &Tasks{Handlers: []Handler{{Type: "Job"}}}}
			var loop sync.RWMutex // It is locked while the event loop is blocked.
			hung := runInProcess(t, settings, func(c *child) { c.probeLimit = 2 * time.Second }, func(_ *instance, c parentCall) taskcall.Outcome {
				loop.RLock()
				defer loop.RUnlock()
				switch {
				case c.kind == "task":
					s.accept(parentCall{Listener: "resumed", Type: "Job"})
				case c.Type == "Later":
					s.accept(parentCall{Listener: "resumed", Type: c.Type})
				}
				return taskcall.Outcome{Kind: taskcall.Done}
			})
			hung.await("ready ")
			loop.Lock()
			unblock := sync.OnceFunc(loop.Unlock)
			defer unblock()
			for key := range 20 {
				s.publish(fmt.Sprint(key, "/Placed"), fmt.Sprint(key, "/Paid"))
			}
			hung.await("event ")
			hung.handlesProbes.Store(true)
			s.awaitOutput("does not respond, so that instance takes no new work", "status")

			s.exec(`insert into outbox_tasks (task_type) values ('Job'), ('Job')`)
			healthy := s.launch(settings, func(_ *instance, c parentCall) taskcall.Outcome {
				if c.Attempt > 1 || c.kind == "task" && c.Headers["outrider-attempt"] != "1" {
					t.Errorf("the handover has used an attempt of %+v", c)
				}
				if c.kind == "task" {
					c.Listener = "task"
				}
				return s.accept(c)
			})
			for key := range 20 {
				s.awaitEffects(fmt.Sprint("view:", key, "/"), "Placed", "Paid")
			}
			s.awaitEffects("task:", "/", "/")
			healthy.shutDown()

			unblock()
			s.publish("1/Later")
			s.awaitEffects("resumed:/", "Later")
			s.exec(`insert into outbox_tasks (task_type) values ('Job')`)
			s.awaitEffects("resumed:/", "Later", "Job")
			testkit.Until(t, "status no longer reports it", func() bool { return !strings.Contains(s.operate("status"), "does not respond") })
		})
	}
}
