package examples

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const concurrency = 64

// taskBench has an endpoint that records when each request arrives.
type taskBench struct {
	*deployment
	arrivals chan time.Time
}

func newTaskBench(b *testing.B, settings string) taskBench {
	b.Helper()
	arrivals, dir := make(chan time.Time, 100_000), workDir(b)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			arrivals <- time.Now()
		}
	}))
	b.Cleanup(server.Close)
	text := fmt.Appendf(nil, `sources: [{name: shop, postgres: {dsn: {env: OUTRIDER_DB}}}]
workers: [{name: tasks, url: %q, http: {allow: [127.0.0.1/32], secrets: [{env: WEBHOOK_SECRET}]}, concurrency: %d, %s}]
`, server.URL, concurrency, settings)
	if err := os.WriteFile(filepath.Join(dir, "outrider.yaml"), text, 0o600); err != nil {
		b.Fatal(err)
	}
	d := deploy(b, dir, testdb.Postgres)
	d.migrate()
	return taskBench{d, arrivals}
}

// drain loads n tasks of 1 KiB, starts workers and returns the sorted arrival times.
func (t taskBench) drain(n int, start func() (stop func())) (times []time.Time) {
	t.exec(fmt.Sprintf(`truncate outbox_tasks;
		insert into outbox_tasks (task_type, payload) select 'A', repeat('1', 1024)::bytea from generate_series(1, %d);
		analyze outbox_tasks`, n))
	defer start()()
	t.measureUntil("all requests arrive", func() bool { return len(t.arrivals) >= n })
	t.await(n, "outbox_tasks where status = 'DONE'")
	for range n {
		times = append(times, <-t.arrivals)
	}
	slices.SortFunc(times, time.Time.Compare)
	return times
}

func perSecond(times []time.Time) float64 {
	return float64(len(times)-1) / times[len(times)-1].Sub(times[0]).Seconds()
}

func BenchmarkSharedRate(b *testing.B) {
	const rate = 50
	t := newTaskBench(b, fmt.Sprint("rate: ", rate))
	used, busiest := 0.0, 0
	for b.Loop() {
		times := t.drain(6*rate, func() func() {
			first, second, third := t.outrider("run"), t.outrider("run"), t.outrider("run")
			return func() { first.kill(); second.kill(); third.kill() }
		})
		for i, at := range times {
			end, _ := slices.BinarySearchFunc(times, at.Add(time.Second), time.Time.Compare)
			busiest = max(busiest, end-i)
		}
		used += perSecond(times) / rate
	}
	b.ReportMetric(100*used/float64(b.N), "%-of-rate")
	b.ReportMetric(float64(busiest), "in-busiest-second")
}
