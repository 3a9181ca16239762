package examples

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// workload is a case of a comparison with another library.
type workload struct {
	slots, tasks, handlerMillis int
	prefetch                    int // applies only to Outrider
}

// withPrefetch takes the value from the variable PREFETCH. The default is the workload's own value, or else twice the number of slots.
func (w workload) withPrefetch(b *testing.B) workload {
	b.Helper()
	var err error
	if w.prefetch, err = strconv.Atoi(cmp.Or(os.Getenv("PREFETCH"), strconv.Itoa(cmp.Or(w.prefetch, 2*w.slots)))); err != nil {
		b.Fatalf("PREFETCH: %v", err)
	}
	return w
}

// taskQueue has the parts of the statements that load and count the tasks of one library.
type taskQueue struct{ name, table, rows, unfinished string }

var (
	outriderQueue = taskQueue{"outrider", "outbox_tasks", "(task_type, payload) select 'Job', '{}'", "status in ('PENDING', 'RUNNING')"}
	procrastinate = taskQueue{"procrastinate", "procrastinate_jobs", "(queue_name, task_name) select 'default', 'Job'", "status in ('todo', 'doing')"}
	// Graphile Worker deletes completed jobs.
	graphile = taskQueue{"graphile", "graphile_worker._private_jobs", "(task_id) select (select id from graphile_worker._private_tasks)", "true"}

	installGoWorker = installer("goworker")
)

// language is a client, and the library that it is compared with.
type language struct {
	name        string
	project     project
	interpreter string
	peer        taskQueue
}

// peerCase is a workload with its database and payload.
type peerCase struct {
	workload
	database     func(testing.TB) string
	payloadBytes int
	withPeer     bool // the peers run only on PostgreSQL, and without a payload
}

// BenchmarkPeers compares embedded mode with a Go handler, and with a library of the same language.
func BenchmarkPeers(b *testing.B) {
	python, node := language{"Python", fastAPI, ".venv/bin/python", procrastinate}, language{"Node", express, "node", graphile}
	slow := workload{slots: 10, tasks: 1600, handlerMillis: 20}
	empty := workload{slots: 24, tasks: 30_000, prefetch: 500}.withPrefetch(b)
	for _, l := range []language{python, node} {
		run := func(name string, c peerCase) { b.Run(l.name+name, func(b *testing.B) { c.compare(b, l) }) }
		run("", peerCase{workload: slow, database: testdb.Postgres, withPeer: true})
		run("Prefetch", peerCase{workload: slow.withPrefetch(b), database: testdb.Postgres, withPeer: true})
		if l.name == node.name {
			run("Empty", peerCase{workload: workload{slots: 24, tasks: 15_000}, database: testdb.Postgres, withPeer: true})
		}
		// Procrastinate would need minutes for this backlog.
		run("EmptyPrefetch", peerCase{workload: empty, database: testdb.Postgres, withPeer: l.name == node.name})
		run("LargePrefetch", peerCase{workload: workload{slots: 24, tasks: 2000}.withPrefetch(b), database: testdb.Postgres, payloadBytes: 100_000})
		run("MySQLPrefetch", peerCase{workload: workload{slots: 24, tasks: 15_000, prefetch: 500}.withPrefetch(b), database: testdb.MySQL})
	}
}

// contender is a running worker, with its measurements.
type contender struct {
	taskQueue
	d                *deployment
	worker           process
	rates, megabytes []float64
}

// compare reports the client's rate relative to Go's as go-ratio, and relative to the peer's as peer-ratio.
func (c peerCase) compare(b *testing.B, l language) {
	b.Helper()
	queue := outriderQueue
	if c.payloadBytes > 0 {
		queue.rows = fmt.Sprintf("(task_type, payload) select 'Job', '%s'", randomPayload(c.payloadBytes))
	}
	d := l.project.deployOn(b, c.database)
	client := c.start(d, queue, l.interpreter, "bench_outrider"+l.project.extension)
	// The Go worker has its own database, because it uses the same table.
	queue.name = "go"
	others := map[string]*contender{"go-ratio": c.start(l.project.deployOn(b, c.database), queue, filepath.Join(installGoWorker(b), "goworker"))}
	order := []*contender{client, others["go-ratio"]}
	if c.withPeer {
		others["peer-ratio"] = c.start(d, l.peer, l.interpreter, "bench_"+l.peer.name+l.project.extension)
		order = append(order, others["peer-ratio"])
	}
	for ; b.Loop(); slices.Reverse(order) {
		for _, side := range order {
			side.rates = append(side.rates, side.drain(side.d, c.tasks))
			side.megabytes = append(side.megabytes, side.d.memoryWithChildren(side.worker.Process.Pid))
		}
	}
	for unit, other := range others {
		var ratios []float64
		for i, rate := range client.rates {
			ratios = append(ratios, rate/other.rates[i])
		}
		b.Logf("%s: %.2f", unit, ratios)
		b.ReportMetric(median(ratios), unit)
	}
	b.ReportMetric(float64(c.prefetch), "prefetch")
	for _, side := range order {
		b.ReportMetric(median(side.rates), side.name+"-tasks/s")
		b.ReportMetric(median(side.megabytes), side.name+"-MB")
	}
}

// start runs a worker, and returns when it has created its tables.
func (c peerCase) start(d *deployment, q taskQueue, program string, args ...string) *contender {
	d.env = append(d.env, fmt.Sprint("SLOTS=", c.slots), fmt.Sprint("HANDLER_MILLIS=", c.handlerMillis), fmt.Sprint("PREFETCH=", c.prefetch))
	ready := filepath.Join(d.TempDir(), "ready")
	worker := d.start(program, append(args, ready)...)
	testkit.Until(d, q.name+" starts", func() bool {
		_, err := os.Stat(ready)
		return err == nil
	})
	return &contender{taskQueue: q, d: d, worker: worker}
}

// randomPayload returns a JSON object that the database cannot compress.
func randomPayload(size int) string {
	var text strings.Builder
	for text.Len() < size {
		text.WriteString(rand.Text())
	}
	return `{"text":"` + text.String()[:size] + `"}`
}

// load replaces the queue's tasks, and returns an expression for the database's time in seconds.
func (q taskQueue) load(d *deployment, tasks int) (clock string) {
	if !strings.HasPrefix(d.dsn, "mysql:") {
		d.exec(fmt.Sprintf("truncate %s cascade; insert into %[1]s %s from generate_series(1, %d); analyze %[1]s", q.table, q.rows, tasks))
		return "extract(epoch from now())::float8"
	}
	d.exec("truncate " + q.table)
	d.exec(fmt.Sprintf("insert into %s %s from (with recursive s (i) as (select 1 union all select i + 1 from s where i < 1000) select 1 from s a, s b limit %d) series", q.table, q.rows, tasks))
	d.exec("analyze table " + q.table)
	return "unix_timestamp(now(6))"
}

// drain returns the tasks per second in the middle of a backlog, when every slot has polled and has work.
func (q taskQueue) drain(d *deployment, tasks int) float64 {
	clock := q.load(d, tasks)
	type sample struct {
		seconds    float64
		unfinished int
	}
	var samples []sample
	d.measureUntil("the tasks are done", func() bool {
		var s sample
		d.must(d.db.QueryRow("select "+clock+", count(*) from "+q.table+" where "+q.unfinished).Scan(&s.seconds, &s.unfinished))
		if s.unfinished <= tasks*3/4 && s.unfinished >= tasks/16 {
			samples = append(samples, s)
		}
		return s.unfinished == 0
	})
	if q.table == outriderQueue.table { // a task that fails also leaves the backlog
		d.expect(tasks, q.table+" where status = 'DONE'")
	}
	if len(samples) < 2 {
		d.Fatalf("%s ran %d tasks too quickly for a measurement", q.name, tasks)
	}
	first, last := samples[0], samples[len(samples)-1]
	return float64(first.unfinished-last.unfinished) / (last.seconds - first.seconds)
}

// memoryWithChildren returns the resident memory of a process and its descendants, in MB.
func (d *deployment) memoryWithChildren(pid int) float64 {
	total := d.memory(pid, "VmRSS")
	files, err := filepath.Glob("/proc/[0-9]*/status")
	d.must(err)
	for _, file := range files {
		status, _ := os.ReadFile(file) // empty if the process has ended
		if strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", pid)) {
			child, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			d.must(err)
			total += d.memoryWithChildren(child)
		}
	}
	return total
}
