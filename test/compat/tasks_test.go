package compat

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// taskEndpoint counts the requests for each task, and delays the response to the first of the type slow.
type taskEndpoint struct {
	mu      sync.Mutex
	calls   map[string]int
	release chan struct{}
}

func (e *taskEndpoint) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost { // the probe for schedules
		return
	}
	e.mu.Lock()
	e.calls[r.Header.Get("Webhook-Id")]++
	e.mu.Unlock()
	if r.Header.Get("Outrider-Type") == "slow" {
		select {
		case <-e.release:
		case <-r.Context().Done():
		}
	}
}

func (d *deployment) awaitTasks(want int, where string) {
	d.t.Helper()
	d.awaitCount(want, "select 1 from outbox_tasks where "+where)
}

// A released worker that keeps running through the migration shares the table, and leaves a replacement to its own run.
func TestWorkersOfTwoReleases(t *testing.T) {
	t.Parallel()
	for _, database := range testkit.Variants(t, "Postgres", "MySQL") {
		t.Run(database, func(t *testing.T) {
			t.Parallel()
			d, endpoint := newDeployment(t, database), &taskEndpoint{calls: map[string]int{}, release: make(chan struct{})}
			server := httptest.NewServer(endpoint)
			t.Cleanup(server.Close)
			d.configure(fmt.Sprintf("\nsources:\n  - name: shop\n    DATABASE\nworkers: [{name: tasks, url: %q, concurrency: 4, timeout: 5m, http: {allow: [127.0.0.1/32]}}]\n", server.URL))
			tenthRelease.run(t, "outrider", "migrate", "up", "-c", d.config)
			d.app(tenthRelease, "task", "slow")
			stopOld := d.startRelay(tenthRelease)
			d.awaitTasks(1, `status = 'RUNNING'`)
			stopNew := d.startRelay(current)
			share := func(round int) {
				d.app(tenthRelease, "task", fmt.Sprint("released-client-", round))
				for range 49 {
					d.exec(`insert into outbox_tasks (task_type) values ('quick')`)
				}
				d.awaitTasks(50*round, `status = 'DONE'`)
			}
			share(1)
			current.run(t, "outrider", "migrate", "up", "-c", d.config, "--force")
			share(2)

			outbox, err := outrider.New(outrider.Config{Dialect: map[string]outrider.Dialect{"Postgres": outrider.Postgres, "MySQL": outrider.MySQL}[database]})
			d.check(err)
			_, err = outbox.ReplaceTask(t.Context(), outrider.WithoutTransaction(d.db), outrider.Task{Type: "slow", Unique: "slow"})
			d.check(err)
			close(endpoint.release)
			d.check(stopOld(os.Interrupt))
			d.awaitTasks(101, `status = 'DONE'`)
			d.check(stopNew(os.Interrupt))

			endpoint.mu.Lock()
			defer endpoint.mu.Unlock()
			for id, n := range endpoint.calls {
				if n != 1 || len(endpoint.calls) != 102 {
					t.Fatalf("task %s ran %d times, among %d tasks", id, n, len(endpoint.calls))
				}
			}
		})
	}
}
