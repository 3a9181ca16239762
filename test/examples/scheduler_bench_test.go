package examples

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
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

const schedulerTableOnMySQL = `create table scheduled_tasks (task_name varchar(100) not null, task_instance varchar(100) not null, task_data mediumblob,
		execution_time timestamp(6) not null, picked boolean not null, picked_by varchar(50), last_success timestamp(6) null, last_failure timestamp(6) null,
		consecutive_failures int, last_heartbeat timestamp(6) null, version bigint not null, priority smallint, primary key (task_name, task_instance),
		index (execution_time), index (last_heartbeat), index (priority desc, execution_time))`

// schedulerCase is a workload on a database. Both handlers receive the payload without decoding it.
type schedulerCase struct {
	name string
	workload
	payload string // an SQL expression; the default is two bytes
	onMySQL bool
}

// copySchedulerProject installs the application's source, unless an earlier benchmark has done so.
func copySchedulerProject(b *testing.B) {
	b.Helper()
	dir := filepath.Join(installSpring(b), "scheduler")
	if err := os.CopyFS(dir, os.DirFS("testdata/scheduler")); err != nil && !errors.Is(err, fs.ErrExist) {
		b.Fatal(err)
	}
}

// BenchmarkDBScheduler compares embedded mode with db-scheduler in one application.
func BenchmarkDBScheduler(b *testing.B) {
	copySchedulerProject(b)
	const hundredKB = `(select convert_to(string_agg(md5(i::text), ''), 'UTF8') from generate_series(1, 3200) i)` // PostgreSQL cannot compress it
	slow := workload{slots: 10, tasks: 3000, handlerMillis: 20}
	for _, c := range []schedulerCase{
		{name: "Empty50", workload: workload{slots: 50, tasks: 40_000}},
		{name: "Empty50Prefetch", workload: workload{slots: 50, tasks: 40_000, prefetch: 500}},
		{name: "Empty10", workload: workload{slots: 10, tasks: 40_000}},
		{name: "Empty10Prefetch", workload: workload{slots: 10, tasks: 20_000, prefetch: 500}},
		{name: "Large50Prefetch", workload: workload{slots: 50, tasks: 3000, prefetch: 150}, payload: hundredKB},
		{name: "MySQL50Prefetch", workload: workload{slots: 50, tasks: 10_000, prefetch: 500}, onMySQL: true},
		{name: "Slow10", workload: slow},
		{name: "Slow10Prefetch", workload: slow.withPrefetch(b)},
	} {
		b.Run(c.name, c.run)
	}
	b.Run("Latency", benchmarkLatency)
}

func (c schedulerCase) run(b *testing.B) {
	database, table, numbers := testdb.Postgres, schedulerTable, fmt.Sprintf("generate_series(1, %d) n", c.tasks)
	if c.onMySQL {
		database, table = testdb.MySQL, schedulerTableOnMySQL
		numbers = fmt.Sprintf("json_table(concat('[0', repeat(',0', %d), ']'), '$[*]' columns (n for ordinality)) numbers", c.tasks-1)
	}
	d := deploySpring(b, "scheduler", database)
	d.output("mvn", "--batch-mode", "--quiet", "checkstyle:check", "package")
	d.exec(table)
	defer d.startApplication("java", "-jar", d.jar, "--server.port=${PORT}", "--outrider.migrations.enabled=true", fmt.Sprint("--outrider.worker.concurrency=", c.slots),
		fmt.Sprint("--outrider.worker.prefetch=", c.prefetch), fmt.Sprint("--spring.datasource.hikari.maximum-pool-size=", c.slots), fmt.Sprint("--handler-millis=", c.handlerMillis)).kill()
	compareSides(b, "tasks/s", [2]string{"outrider", "db-scheduler"}, func(side string) float64 {
		table, rows, unfinished := "outbox_tasks", `(task_type, payload) select 'Job'`, ` where status in ('PENDING', 'RUNNING')`
		if side == "db-scheduler" {
			table, rows, unfinished = "scheduled_tasks", `(task_name, task_instance, execution_time, picked, version, task_data) select 'Job', n, now(), false, 1`, ``
		}
		d.exec("truncate " + table)
		load := fmt.Sprintf(`insert into %s %s, %s from %s`, table, rows, cmp.Or(c.payload, `'{}'`), numbers)
		if !c.onMySQL { // InnoDB updates its statistics by itself
			load += "; analyze " + table
		}
		d.exec(load)
		began := time.Now()
		d.measureUntil("the tasks are done", func() bool { return d.count(`(select 1 from `+table+unfinished+` limit 1) unfinished`) == 0 })
		return float64(c.tasks) / time.Since(began).Seconds()
	})
	b.ReportMetric(float64(c.prefetch), "prefetch")
}

// compareSides warms up both sides, and then measures them in pairs of alternating order.
func compareSides(b *testing.B, unit string, sides [2]string, rate func(side string) float64) {
	b.Helper()
	for _, side := range sides {
		rate(side)
	}
	var rates [2][]float64
	var ratios []float64
	for pair := 0; b.Loop(); pair++ {
		for _, side := range []int{pair % 2, 1 - pair%2} {
			rates[side] = append(rates[side], rate(sides[side]))
		}
		ratios = append(ratios, rates[0][pair]/rates[1][pair])
	}
	b.Logf("ratios: %.2f", ratios)
	for i, side := range sides {
		b.ReportMetric(median(rates[i]), side+"-"+unit)
	}
	b.ReportMetric(median(ratios), "ratio")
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
