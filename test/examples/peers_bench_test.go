package examples

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// workload is a case of a comparison with another library.
type workload struct {
	slots, tasks, handlerMillis int
	prefetch                    int // applies only to Outrider
}

// withPrefetch takes the value from the variable PREFETCH. The default is twice the number of slots.
func (w workload) withPrefetch(b *testing.B) workload {
	b.Helper()
	var err error
	if w.prefetch, err = strconv.Atoi(cmp.Or(os.Getenv("PREFETCH"), strconv.Itoa(2*w.slots))); err != nil {
		b.Fatalf("PREFETCH: %v", err)
	}
	return w
}

// taskQueue has the parts of the statements that load and count the tasks of one library.
type taskQueue struct{ name, table, rows, unfinished string }

var (
	outriderQueue = taskQueue{"outrider", "outbox_tasks", "(task_type) select 'Job'", "status in ('PENDING', 'RUNNING')"}
	procrastinate = taskQueue{"procrastinate", "procrastinate_jobs", "(queue_name, task_name) select 'default', 'Job'", "status in ('todo', 'doing')"}
	// Graphile Worker deletes completed jobs.
	graphile = taskQueue{"graphile", "graphile_worker._private_jobs", "(task_id) select (select id from graphile_worker._private_tasks)", "true"}
)

// BenchmarkPeers compares embedded mode with a library of the same language.
func BenchmarkPeers(b *testing.B) {
	slow, empty := workload{slots: 10, tasks: 1600, handlerMillis: 20}, workload{slots: 24, tasks: 30_000}
	for _, c := range []struct {
		name        string
		project     project
		interpreter string
		peer        taskQueue
		workload    workload
	}{
		{"Python", fastAPI, ".venv/bin/python", procrastinate, slow},
		{"Node", express, "node", graphile, slow},
		{"NodeEmpty", express, "node", graphile, empty},
	} {
		b.Run(c.name, func(b *testing.B) { benchmarkPeer(b, c.project, c.interpreter, c.peer, c.workload) })
		b.Run(c.name+"Prefetch", func(b *testing.B) { benchmarkPeer(b, c.project, c.interpreter, c.peer, c.workload.withPrefetch(b)) })
	}
}

func benchmarkPeer(b *testing.B, p project, interpreter string, peer taskQueue, w workload) {
	b.Helper()
	d, queues := p.deploy(b), []taskQueue{outriderQueue, peer}
	d.env = append(d.env, fmt.Sprint("SLOTS=", w.slots), fmt.Sprint("HANDLER_MILLIS=", w.handlerMillis), fmt.Sprint("PREFETCH=", w.prefetch))
	var workers []process
	for _, q := range queues {
		ready := filepath.Join(b.TempDir(), "ready") // the worker creates it after its tables
		workers = append(workers, d.start(interpreter, "bench_"+q.name+p.extension, ready))
		testkit.Until(b, q.name+" starts", func() bool {
			_, err := os.Stat(ready)
			return err == nil
		})
	}
	var rates, megabytes [2][]float64
	var ratios []float64
	for pair := 0; b.Loop(); pair++ {
		for _, side := range []int{pair % 2, 1 - pair%2} {
			rates[side] = append(rates[side], queues[side].drain(d, w.tasks))
			megabytes[side] = append(megabytes[side], d.memoryWithChildren(workers[side].Process.Pid))
		}
		ratios = append(ratios, rates[0][pair]/rates[1][pair])
	}
	b.Logf("ratios: %.2f", ratios)
	b.ReportMetric(median(ratios), "ratio")
	b.ReportMetric(float64(w.prefetch), "prefetch")
	for side, q := range queues {
		b.ReportMetric(median(rates[side]), q.name+"-tasks/s")
		b.ReportMetric(median(megabytes[side]), q.name+"-MB")
	}
}

// drain returns the tasks per second in the middle of a backlog, when every slot has polled and has work.
func (q taskQueue) drain(d *deployment, tasks int) float64 {
	d.exec(fmt.Sprintf("truncate %s cascade; insert into %[1]s %s from generate_series(1, %d); analyze %[1]s", q.table, q.rows, tasks))
	type sample struct {
		at         time.Time
		unfinished int
	}
	var samples []sample
	d.measureUntil("the tasks are done", func() bool {
		var s sample
		d.must(d.db.QueryRow("select now(), count(*) from "+q.table+" where "+q.unfinished).Scan(&s.at, &s.unfinished))
		if s.unfinished <= tasks*3/4 && s.unfinished >= tasks/16 {
			samples = append(samples, s)
		}
		return s.unfinished == 0
	})
	if len(samples) < 2 {
		d.Fatalf("%s ran %d tasks too quickly for a measurement", q.name, tasks)
	}
	first, last := samples[0], samples[len(samples)-1]
	return float64(first.unfinished-last.unfinished) / last.at.Sub(first.at).Seconds()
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
