package tasks

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

const (
	backlogRate        = 500 // tasks per second
	backlogHandlerTime = 200 * time.Millisecond
	backlogWarmUp      = 1500 * time.Millisecond
	backlogSeconds     = 6 // of a measurement, at -scale 1
)

// websites is the adopted table of examples/adopted/websites.
var websites = rowstore.Table{
	Name: "website_category_classification_outbox", Order: []string{"created_at"}, AggregateType: "=website", AggregateID: "website_id", Type: "=job",
	CreatedAt: "created_at", Status: &rowstore.Status{Publishing: "PROCESSING", Published: "COMPLETED", Failed: "FAILED"},
	Attempts: "attempt_count", AttemptsCount: "claims", Error: "last_error_message", ClaimedAt: "attempted_at", StuckAfter: 5 * time.Minute, Version: "version",
}

// backlog describes workers whose queue never empties during a measurement.
type backlog struct {
	dialect   outrider.Dialect
	adopted   bool // the tasks are in websites
	groups    int
	instances int // default: 1
	worker    service.Worker
	job       task.Type // the limits of the type job
	slowRate  float64   // of a second type, slow; 0: there is none

	slowPriority int
	slowTime     time.Duration // of its handler; default: backlogHandlerTime
	seconds      float64       // default: backlogSeconds
}

// start is the call of a handler.
type start struct {
	at       time.Time
	instance int
	slow     bool
	group    string
}

// starts are in chronological order.
type starts []start

func (s starts) where(keep func(start) bool) starts {
	return slices.DeleteFunc(slices.Clone(s), func(x start) bool { return !keep(x) })
}

// peak returns the most starts in any interval of one second.
func (s starts) peak() (most int) {
	first := 0
	for last := range s {
		for s[last].at.Sub(s[first].at) >= time.Second {
			first++
		}
		most = max(most, last-first+1)
	}
	return most
}

// measuredTime is the length of a measurement after its warm-up.
func (c backlog) measuredTime() time.Duration {
	return time.Duration(cmp.Or(c.seconds, backlogSeconds) * *scale * float64(time.Second))
}

func (c backlog) perSecond(s starts) float64 { return float64(len(s)) / c.measuredTime().Seconds() }

func (c backlog) newDatabase(b *testing.B) *database {
	d := newDatabase(b, c.dialect)
	if c.adopted {
		schema, err := os.ReadFile("../../examples/adopted/websites/mysql.sql")
		d.check(err)
		d.exec(strings.Split(strings.TrimRight(string(schema), ";\n"), ";")...)
	}
	return d
}

// fill replaces the tasks with n of each type.
func (c backlog) fill(d *database, n int) {
	if c.adopted {
		d.exec(`truncate `+websites.Name, `insert into `+websites.Name+` (id, website_id, status, attempt_count, created_at, version)
			select random_bytes(16), random_bytes(16), 'PENDING', 0, now(6) - interval (row_number() over ()) second, 0 from `+d.series(n))
		d.analyze(websites.Name)
		return
	}
	group := `''`
	if c.groups > 0 {
		group = fmt.Sprintf(`concat('', mod(row_number() over (), %d))`, c.groups)
	}
	d.exec(`truncate outbox_tasks`)
	for name := range c.types() {
		d.exec(fmt.Sprintf(`insert into outbox_tasks (task_type, group_key, payload) select '%s', %s, '{"n": 1}' from %s`, name, group, d.series(n)))
	}
	d.analyze("outbox_tasks")
}

// types returns the types without their handlers.
func (c backlog) types() map[string]task.Type {
	types := map[string]task.Type{"job": c.job}
	if c.slowRate > 0 {
		types["slow"] = task.Type{SharedRate: c.slowRate, Priority: c.slowPriority}
	}
	return types
}

func (c backlog) startInstance(d *database, record func(*store.Task)) (stop func()) {
	config := service.Config{Worker: c.worker, Tasks: c.types()}
	if c.adopted {
		config.Table = new(websites)
	}
	for name, t := range config.Tasks {
		takes := backlogHandlerTime
		if name == "slow" {
			takes = cmp.Or(c.slowTime, takes)
		}
		t.Do = func(_ context.Context, started *store.Task) error {
			record(started)
			time.Sleep(takes)
			return nil
		}
		config.Tasks[name] = t
	}
	return d.runService(config)
}

// run returns all starts, and those of the measurement.
func (c backlog) run(d *database) (all, measured starts) {
	// This is more than one instance can run without a limit.
	tasks := d.concurrency * int((backlogWarmUp+c.measuredTime()+3*time.Second)/backlogHandlerTime)
	c.fill(d, tasks)
	var mu sync.Mutex
	var stops []func()
	for instance := range max(1, c.instances) {
		stops = append(stops, c.startInstance(d, func(t *store.Task) {
			mu.Lock()
			defer mu.Unlock()
			all = append(all, start{time.Now(), instance, t.Type == "slow", t.Group})
		}))
	}
	testkit.Until(d, "the first handler", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(all) > 0
	})
	from := time.Now().Add(backlogWarmUp)
	to := from.Add(c.measuredTime())
	time.Sleep(time.Until(to))
	var stopping sync.WaitGroup
	for _, stop := range stops {
		stopping.Go(stop)
	}
	stopping.Wait()
	if len(all) >= tasks {
		d.Fatalf("all %d tasks have started, so the backlog did not last", tasks)
	}
	return all, all.where(func(s start) bool { return s.at.After(from) && s.at.Before(to) })
}

// benchmarkRate reports the median share of backlogRate that is reached, and the extremes of all runs.
func (c backlog) benchmarkRate(b *testing.B) {
	d := c.newDatabase(b)
	isSlow := func(s start) bool { return s.slow }
	var shares, slowShares, instanceShares []float64
	var peak, slowPeak int
	for b.Loop() {
		all, measured := c.run(d)
		shares = append(shares, c.perSecond(measured)/backlogRate)
		slowShares = append(slowShares, c.perSecond(measured.where(isSlow))/c.slowRate)
		peak, slowPeak = max(peak, all.peak()), max(slowPeak, all.where(isSlow).peak())
		for instance := range c.instances {
			own := measured.where(func(s start) bool { return s.instance == instance })
			instanceShares = append(instanceShares, c.perSecond(own)/c.perSecond(measured))
		}
	}
	b.Logf("shares: %.3f", shares)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(shares), "share")
	b.ReportMetric(d.roundTrip(), "rtt-ms")
	reportPeak(b, "peak-tasks/s", peak, backlogRate)
	if c.instances > 1 {
		b.ReportMetric(slices.Min(instanceShares), "smallest-instance-share")
	}
	if c.slowRate > 0 {
		b.ReportMetric(median(slowShares), "slow-share")
		reportPeak(b, "slow-peak-tasks/s", slowPeak, c.slowRate)
	}
}

// reportPeak fails if a second exceeds the rate by more than 5% plus two tasks.
func reportPeak(b *testing.B, unit string, peak int, rate float64) {
	b.ReportMetric(float64(peak), unit)
	if allowed := int(rate*1.05) + 2; peak > allowed {
		b.Errorf("%d tasks started within one second; a rate of %v/s allows %d", peak, rate, allowed)
	}
}

// BenchmarkRate measures how much of a rate a worker with a backlog reaches.
func BenchmarkRate(b *testing.B) {
	shared := service.Worker{SharedRate: backlogRate}
	b.Run("Postgres", backlog{dialect: outrider.Postgres, worker: shared}.benchmarkRate)
	b.Run("MySQL", backlog{dialect: outrider.MySQL, worker: shared}.benchmarkRate)
	b.Run("ThreeInstances", backlog{dialect: outrider.Postgres, worker: shared, instances: 3}.benchmarkRate)
	b.Run("Adopted", backlog{dialect: outrider.MySQL, worker: shared, adopted: true}.benchmarkRate)
	b.Run("GroupLimit", backlog{dialect: outrider.Postgres, worker: shared, groups: 500, job: task.Type{GroupConcurrency: 2}}.benchmarkRate)
	b.Run("TwoTypes", backlog{dialect: outrider.Postgres, worker: shared, slowRate: 1}.benchmarkRate)
	b.Run("InstanceRate", backlog{dialect: outrider.Postgres, worker: service.Worker{Rate: backlogRate}}.benchmarkRate)
}

// BenchmarkGroups compares a backlog in 500 groups with one without groups. Neither has a limit.
func BenchmarkGroups(b *testing.B) {
	d := newDatabase(b, outrider.Postgres)
	sides := [2]backlog{{groups: 500}, {}}
	compare(b, "tasks/s", [2]string{"groups", "none"}, func(side int) float64 {
		_, measured := sides[side].run(d)
		// The slots start their tasks at about the same time, so only whole rounds count.
		n := (len(measured) - 1) / d.concurrency * d.concurrency
		return float64(n) / measured[n].at.Sub(measured[0].at).Seconds()
	})
	b.ReportMetric(d.roundTrip(), "rtt-ms")
}
