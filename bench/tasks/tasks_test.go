package tasks

import (
	"flag"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
)

const (
	million = 1_000_000
	// interval is the time between tasks under a steady load.
	interval = 20 * time.Millisecond
)

var scale = flag.Float64("scale", 1, "multiplies the number of tasks in each measurement")

func scaled(tasks int) int { return max(2, int(float64(tasks)**scale)) }

// compare measures two sides in alternating order, and reports the medians of both and of their ratio.
func compare(b *testing.B, unit string, names [2]string, measure func(side int) float64) {
	var values [3][]float64
	for pair := 0; b.Loop(); pair++ {
		for _, side := range []int{pair % 2, 1 - pair%2} {
			values[side] = append(values[side], measure(side))
		}
		values[2] = append(values[2], values[0][pair]/values[1][pair])
	}
	b.Logf("ratios: %.2f", values[2])
	b.ReportMetric(0, "ns/op")
	for i, label := range []string{names[0] + "-" + unit, names[1] + "-" + unit, "ratio"} {
		b.ReportMetric(median(values[i]), label)
	}
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func compareQueues(b *testing.B, unit string, measure func(queue) float64, sides ...queue) {
	compare(b, unit, [2]string{sides[0].name, sides[1].name}, func(side int) float64 { return measure(sides[side]) })
	b.ReportMetric(sides[0].db.roundTrip(), "rtt-ms")
}

func compareDrains(b *testing.B, sides ...queue) { compareQueues(b, "tasks/s", queue.drain, sides...) }

// roundTrip returns the median milliseconds of a ping on the workers' route to the database.
func (d *database) roundTrip() float64 {
	var times []float64
	for range 51 {
		began := time.Now()
		d.check(d.application.PingContext(d.Context()))
		times = append(times, time.Since(began).Seconds()*1000)
	}
	return median(times)
}

// drain returns the rate from the first handler's call until the last task is recorded as complete.
func (q queue) drain() float64 {
	backlog := scaled(q.db.backlog)
	q.fill(backlog)
	var handled atomic.Int64
	var began time.Time
	first, last := make(chan struct{}), make(chan struct{})
	defer q.start(func() {
		switch handled.Add(1) {
		case 1:
			began = time.Now()
			close(first)
		case int64(backlog):
			close(last)
		}
		time.Sleep(q.db.handlerTime)
	})()
	<-first
	<-last
	for left := 1; left > 0; time.Sleep(time.Millisecond) {
		q.db.check(q.db.pool.QueryRowContext(q.db.Context(), q.unfinished).Scan(&left))
	}
	return float64(backlog) / time.Since(began).Seconds()
}

// latency returns the median milliseconds from a commit's acknowledgment to its handler. Tasks start in the order of their commits.
func (q queue) latency() float64 {
	const warmUp = 40
	n := warmUp + scaled(100)
	q.fill(0)
	started := make(chan time.Time, n)
	defer q.start(func() { started <- time.Now() })()
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	var committed []time.Time
	for range n {
		<-ticker.C
		q.enqueue()
		committed = append(committed, time.Now())
	}
	var delays []float64
	for _, at := range committed {
		delays = append(delays, (<-started).Sub(at).Seconds()*1000)
	}
	return median(delays[warmUp:])
}

// newSlowDatabase is for handlers that wait, as for an API.
func newSlowDatabase(b *testing.B) *database {
	d := newDatabaseWithTypes(b, outrider.Postgres, usualTypes)
	d.concurrency, d.backlog, d.handlerTime = 20, 2000, 20*time.Millisecond
	return d
}

// BenchmarkRiver compares Go handlers of 20 types with River's, whose claims do not depend on the type.
func BenchmarkRiver(b *testing.B) {
	b.Run("Slow", func(b *testing.B) {
		d := newSlowDatabase(b)
		compareDrains(b, d.goHandlers("go"), d.river())
	})
	empty := func(b *testing.B) {
		d := newDatabaseWithTypes(b, outrider.Postgres, usualTypes)
		compareDrains(b, d.goHandlers("go"), d.river())
	}
	b.Run("Empty", empty)
	b.Run("Retries", func(b *testing.B) {
		d := newDatabaseWithTypes(b, outrider.Postgres, usualTypes)
		d.failsOnce, d.worker.RetryDelay = 0.3, time.Second // River's first delay
		compareDrains(b, d.goHandlers("go"), d.river())
	})
	b.Run("Latency", func(b *testing.B) {
		d := newDatabaseWithTypes(b, outrider.Postgres, usualTypes)
		compareQueues(b, "p50-ms", queue.latency, d.goHandlers("go"), d.river())
	})
	b.Run("Loopback", func(b *testing.B) {
		b.Setenv(faults.EnvDelay, "0")
		empty(b)
	})
}

func BenchmarkHTTP(b *testing.B) {
	d := newDatabase(b, outrider.Postgres)
	compareDrains(b, d.httpWorker(), d.river())
}

// BenchmarkTenSlots runs at concurrency 10, where commits limit the rate.
func BenchmarkTenSlots(b *testing.B) {
	d := newDatabase(b, outrider.Postgres)
	d.concurrency = 10
	compareDrains(b, d.goHandlers("go"), d.httpWorker())
}

func BenchmarkMySQL(b *testing.B) {
	d := newDatabase(b, outrider.MySQL)
	compareDrains(b, d.goHandlers("go"), d.plainSQL())
}

func BenchmarkMillion(b *testing.B) {
	for name, values := range map[string]string{
		"scheduled": `'PENDING', now() + interval '1 day', null, gen_random_uuid()`, // each in a group of its own
		"finished":  `'DONE', null, now(), ''`,
		"held":      `'PENDING', null, null, 'throttled'`,
	} {
		b.Run(name, func(b *testing.B) {
			full := newDatabase(b, outrider.Postgres)
			full.exec(`insert into outbox_tasks (task_type, status, available_at, done_at, group_key) select 'job', ` + values + ` from ` + full.series(million))
			if name == "held" {
				full.holdFirstGroup()
			}
			compareDrains(b, full.goHandlers(name), newDatabase(b, outrider.Postgres).goHandlers("empty"))
		})
	}
}
