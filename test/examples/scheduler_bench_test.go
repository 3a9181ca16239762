package examples

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// schedulerTable has the columns that db-scheduler reads, and its recommended indexes.
const schedulerTable = `create table scheduled_tasks (task_name text not null, task_instance text not null, task_data bytea,
		execution_time timestamptz not null, picked boolean not null, picked_by text, last_success timestamptz, last_failure timestamptz,
		consecutive_failures int, last_heartbeat timestamptz, version bigint not null, priority smallint, primary key (task_name, task_instance));
	create index on scheduled_tasks (execution_time);
	create index on scheduled_tasks (last_heartbeat);
	create index on scheduled_tasks (priority desc, execution_time)`

// BenchmarkDBScheduler compares embedded mode with db-scheduler in one application.
func BenchmarkDBScheduler(b *testing.B) {
	dir := filepath.Join(installSpring(b), "scheduler")
	if err := os.CopyFS(dir, os.DirFS("testdata/scheduler")); err != nil {
		b.Fatal(err)
	}
	slow := workload{slots: 10, tasks: 3000, handlerMillis: 20}
	for _, c := range []struct {
		name string
		workload
	}{{"Empty50", workload{slots: 50, tasks: 40_000}}, {"Empty10", workload{slots: 10, tasks: 40_000}}, {"Slow10", slow}, {"Slow10Prefetch", slow.withPrefetch(b)}} {
		b.Run(c.name, func(b *testing.B) {
			d := deploySpring(b, "scheduler", testdb.Postgres)
			d.output("mvn", "--batch-mode", "--quiet", "checkstyle:check", "package")
			d.exec(schedulerTable)
			defer d.startApplication("java", "-jar", d.jar, "--server.port=${PORT}", "--outrider.migrations.enabled=true", fmt.Sprint("--outrider.worker.concurrency=", c.slots),
				fmt.Sprint("--outrider.worker.prefetch=", c.prefetch), fmt.Sprint("--spring.datasource.hikari.maximum-pool-size=", c.slots), fmt.Sprint("--handler-millis=", c.handlerMillis)).kill()
			drain := func(table, rows, unfinished string) float64 {
				d.exec(fmt.Sprintf(`truncate %s; insert into %[1]s %s from generate_series(1, %d) n; analyze %[1]s`, table, rows, c.tasks))
				began := time.Now()
				d.measureUntil("the tasks are done", func() bool { return d.count(`(select 1 from `+table+unfinished+` limit 1) unfinished`) == 0 })
				return float64(c.tasks) / time.Since(began).Seconds()
			}
			sides := []func() float64{
				func() float64 {
					return drain("outbox_tasks", `(task_type) select 'Job'`, ` where status in ('PENDING', 'RUNNING')`)
				},
				func() float64 {
					return drain("scheduled_tasks", `(task_name, task_instance, execution_time, picked, version) select 'Job', n, now(), false, 1`, ``)
				},
			}
			for _, warmUp := range sides {
				warmUp()
			}
			var rates [2][]float64
			var ratios []float64
			for pair := 0; b.Loop(); pair++ {
				for _, side := range []int{pair % 2, 1 - pair%2} {
					rates[side] = append(rates[side], sides[side]())
				}
				ratios = append(ratios, rates[0][pair]/rates[1][pair])
			}
			b.Logf("ratios: %.2f", ratios)
			b.ReportMetric(median(rates[0]), "outrider-tasks/s")
			b.ReportMetric(median(rates[1]), "db-scheduler-tasks/s")
			b.ReportMetric(median(ratios), "ratio")
			b.ReportMetric(float64(c.prefetch), "prefetch")
		})
	}
	b.Run("Latency", benchmarkLatency)
}

// benchmarkLatency measures from commit to handler, at 50 tasks a second and after two idle minutes.
// Each pair has its own application and database, so that the idle periods overlap.
func benchmarkLatency(b *testing.B) {
	sides := []string{"outrider", "db-scheduler"}
	samples := map[string][]float64{}
	var applications []*deployment
	for b.Loop() {
		d := deploySpring(b, "scheduler", testdb.Postgres)
		if len(applications) == 0 {
			d.output("mvn", "--batch-mode", "--quiet", "checkstyle:check", "package")
		}
		applications = append(applications, d)
		d.exec(schedulerTable)
		d.startApplication("java", "-Xmx256m", "-jar", d.jar, "--server.port=${PORT}", "--spring.profiles.active=latency",
			"--outrider.migrations.enabled=true", "--outrider.worker.concurrency=10", "--handler-millis=0")
		for _, side := range sides {
			d.latencies(side, 2000, 500) // warms up the JVM
		}
		for _, side := range sides {
			samples[side+"-steady-ms"] = append(samples[side+"-steady-ms"], median(d.latencies(side, 250, 50)))
		}
		slices.Reverse(sides)
	}
	time.Sleep(2 * time.Minute) // the silence is what is measured
	for _, d := range applications {
		for _, side := range sides {
			samples[side+"-idle-ms"] = append(samples[side+"-idle-ms"], d.latencies(side, 1, 1)...)
			d.measureUntil("the task is done", func() bool { return d.count(`scheduled_tasks`)+d.count(`outbox_tasks where status <> 'DONE'`) == 0 })
		}
		slices.Reverse(sides)
	}
	for unit, values := range samples {
		b.Logf("%s: %.1f", unit, values)
		b.ReportMetric(median(values), unit)
	}
}

func (d *deployment) latencies(side string, tasks, rate int) (milliseconds []float64) {
	d.Helper()
	response, err := http.Get(fmt.Sprintf("http://%s/latency?side=%s&tasks=%d&rate=%d", d.address, side, tasks, rate))
	d.must(err)
	defer response.Body.Close()
	d.must(json.NewDecoder(response.Body).Decode(&milliseconds))
	return milliseconds
}
