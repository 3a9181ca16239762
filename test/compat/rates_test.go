package compat

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// startLog records when tasks start, and how many each worker has sent.
type startLog struct {
	mu       sync.Mutex
	times    []time.Time
	byWorker map[string]int // by the path of its URL
}

func (l *startLog) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost { // the probe for schedules
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.times = append(l.times, time.Now())
	l.byWorker[r.URL.Path]++
}

// await waits until each of some workers has sent n further tasks.
func (l *startLog) await(t *testing.T, n int, workers ...string) {
	t.Helper()
	l.mu.Lock()
	clear(l.byWorker)
	l.mu.Unlock()
	testkit.Eventually(t, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, worker := range workers {
			if l.byWorker[worker] < n {
				return fmt.Errorf("the workers have sent %v, want %d each", l.byWorker, n)
			}
		}
		return nil
	})
}

// excess returns the most starts by which any period exceeds a rate.
func (l *startLog) excess(interval time.Duration) (most int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, first := range l.times {
		for further, last := range l.times[i:] {
			most = max(most, further-int(last.Sub(first)/interval))
		}
	}
	return most
}

// During a rollout, the workers of both releases reserve their starts in the same row.
func TestWorkersOfTwoReleasesShareARate(t *testing.T) {
	t.Parallel()
	const perSecond, concurrency, startsOfEach = 20, 4, 30
	rates := testkit.Variants(t, "rate: %d/s", "types: [{name: quick, rate: %d/s}]")
	for _, database := range testkit.Variants(t, "Postgres", "MySQL") {
		for _, rate := range rates {
			t.Run(database+"/"+rate[:strings.Index(rate, ":")], func(t *testing.T) {
				t.Parallel()
				d, starts := newDeployment(t, database), &startLog{byWorker: map[string]int{}}
				server := httptest.NewServer(starts)
				t.Cleanup(server.Close)
				configure := func(path string) {
					d.configure(fmt.Sprintf("\nsources:\n  - name: shop\n    DATABASE\nworkers: [{name: tasks, url: %q, concurrency: %d, %s, http: {allow: [127.0.0.1/32]}}]\n",
						server.URL+path, concurrency, fmt.Sprintf(rate, perSecond)))
				}
				configure("/released")
				tenthRelease.run(t, "outrider", "migrate", "up", "-c", d.config)
				d.exec(`insert into outbox_tasks (task_type) values ('quick')` + strings.Repeat(`, ('quick')`, 3999))
				current.program(t, "outrider") // the backlog would not outlast a slow build
				stopOld := d.startRelay(tenthRelease)
				configure("/current")
				stopNew := d.startRelay(current)
				starts.await(t, startsOfEach, "/released", "/current")
				d.check(stopNew(os.Interrupt)) // it returns the starts of its waiting tasks
				starts.await(t, concurrency, "/released")
				d.check(stopOld(os.Interrupt))

				// A busy machine can delay the task in each slot. With separate rates, the excess would be about startsOfEach.
				excess := starts.excess(time.Second / perSecond)
				t.Logf("%d starts in %v; the largest excess is %d", len(starts.times), starts.times[len(starts.times)-1].Sub(starts.times[0]), excess)
				if excess > 2*concurrency+1 {
					t.Errorf("the workers have exceeded the rate by %d tasks", excess)
				}
			})
		}
	}
}
