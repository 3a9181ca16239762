package examples

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// memory returns a field of a process's status, such as VmRSS, in MB.
func (d *deployment) memory(pid int, field string) (megabytes float64) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	d.must(err)
	_, rest, _ := strings.Cut(string(status), field+":")
	_, err = fmt.Sscan(rest, &megabytes)
	d.must(err)
	return megabytes * 1024 / 1e6
}

// startChild starts the child as the Spring starter does, and returns when it is ready.
func (d *deployment) startChild(topic string) (pid int, stop func()) {
	child := exec.CommandContext(d.Context(), os.Getenv("OUTRIDER_BIN"), "embedded")
	input, err := child.StdinPipe()
	d.must(err)
	output, err := child.StdoutPipe()
	d.must(err)
	d.must(child.Start())
	d.must(json.NewEncoder(input).Encode(map[string]any{
		"mode": "run", "dsn": d.dsn, "create_tables": true, "properties": map[string]string{"destinations.orders.to": topic},
		"kafka": map[string]any{"properties": map[string]string{"bootstrap.servers": testdb.Kafka(d)}},
		"tasks": map[string]any{"url": "http://" + d.address},
	}))
	lines := bufio.NewScanner(output)
	for !strings.HasPrefix(lines.Text(), "ready ") {
		if last := lines.Text(); !lines.Scan() {
			d.Fatal("the child has ended: ", last)
		}
	}
	return child.Process.Pid, func() { d.must(input.Close()); d.must(child.Wait()) }
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// BenchmarkEmbeddedChild has one worker and one Kafka destination.
func BenchmarkEmbeddedChild(b *testing.B) {
	const events = 50_000
	d := deploy(b, workDir(b), testdb.Postgres)
	kafka, topic := d.createTopic()
	_, stop := d.startChild(topic) // creates the tables
	stop()
	results, sent := map[string][]float64{}, int64(0)
	for b.Loop() {
		began := time.Now()
		pid, stop := d.startChild(topic)
		results["ready-ms"] = append(results["ready-ms"], float64(time.Since(began).Milliseconds()))
		<-time.After(20 * time.Second) // includes a collection of the database's metrics
		results["idle-MB"] = append(results["idle-MB"], d.memory(pid, "VmRSS"))
		d.exec(fmt.Sprintf(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
			select 'order', (n %% 1000)::text, 'Placed', repeat('1', 8192)::bytea from generate_series(1, %d) n`, events))
		began, sent = time.Now(), sent+events
		d.measureUntil("Kafka has the events", func() bool {
			ends, err := kafka.ListEndOffsets(b.Context(), topic)
			return err == nil && ends[topic][0].Offset >= sent
		})
		results["events/s"] = append(results["events/s"], events/time.Since(began).Seconds())
		results["peak-MB"] = append(results["peak-MB"], d.memory(pid, "VmHWM"))
		stop()
	}
	for unit, values := range results {
		b.ReportMetric(median(values), unit)
	}
	b.Log(results)
}

// BenchmarkEmbeddedTasks compares embedded mode with a separate worker and Spring MVC. Each handler runs one query.
func BenchmarkEmbeddedTasks(b *testing.B) {
	const tasks, limits = 5000, "--outrider.worker.concurrency=16"
	rate := func(embedded bool) float64 {
		d, _ := deployWebsites(b)
		d.env = append(d.env, "OUTRIDER_WORKER_EVERY=0s")
		if embedded {
			defer d.startSpring(limits).kill()
		} else {
			defer d.startSpring("--outrider.embedded.enabled=false", "--outrider.tasks.secrets=${WEBHOOK_SECRET}").kill()
			d.must(os.WriteFile(d.config, fmt.Appendf(nil, "listen: off\nsources: [{name: s, mysql: {dsn: {env: OUTRIDER_DB}}}]\nworkers: [{name: tasks, concurrency: 16,"+
				" url: 'http://%s/outrider/tasks', http: {allow: 127.0.0.1/32, secrets: {env: WEBHOOK_SECRET}}}]", d.address), 0o600))
			defer d.outrider("run").kill()
		}
		var began time.Time
		for round := 1; round <= 2; round++ { // the first warms up the JVM
			d.exec("insert into outbox_tasks (task_type, payload) values " + strings.Repeat(`, ('Classify', '{"websiteId":0}')`, tasks)[1:])
			began = time.Now()
			d.measureUntil("the tasks are done", func() bool { return d.count("outbox_tasks where status = 'DONE'") >= round*tasks })
		}
		return tasks / time.Since(began).Seconds()
	}
	var ratios []float64
	for b.Loop() {
		embedded, separate := rate(true), rate(false)
		ratios = append(ratios, embedded/separate)
		b.Logf("%.0f and %.0f tasks/s", embedded, separate)
	}
	b.ReportMetric(median(ratios), "ratio")
}

// measureUntil polls at a fixed rate, because the growing pauses of testkit.Until would distort a measurement.
func (d *deployment) measureUntil(what string, condition func() bool) {
	d.Helper()
	for deadline := time.Now().Add(8 * time.Minute); !condition(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			d.Fatalf("timed out: %s", what)
		}
	}
}
