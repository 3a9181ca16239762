package examples

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// taskQueue has the parts of the statements that load and time the tasks of one library.
type taskQueue struct{ name, table, rows, completions string }

var (
	outriderQueue = taskQueue{"outrider", "outbox_tasks", "(task_type) select 'Job'",
		"select done_at from outbox_tasks where status = 'DONE'"}
	procrastinate = taskQueue{"procrastinate", "procrastinate_jobs", "(queue_name, task_name) select 'default', 'Job'",
		"select at from procrastinate_events where type = 'succeeded'"}
	pgBoss = taskQueue{"pgboss", "pgboss.job", "(name, policy) select 'Job', 'standard'",
		"select completed_on from pgboss.job where state = 'completed'"}
)

// BenchmarkPeers compares embedded mode with a library of the same language, with 10 slots and handlers of 20 ms.
func BenchmarkPeers(b *testing.B) {
	b.Run("Python", func(b *testing.B) { benchmarkPeer(b, fastAPI, ".venv/bin/python", procrastinate) })
	b.Run("Node", func(b *testing.B) { benchmarkPeer(b, express, "node", pgBoss) })
}

func benchmarkPeer(b *testing.B, p project, interpreter string, peer taskQueue) {
	b.Helper()
	d, queues := p.deploy(b), []taskQueue{outriderQueue, peer}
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
			rates[side] = append(rates[side], queues[side].drain(d))
			megabytes[side] = append(megabytes[side], d.memoryWithChildren(workers[side].Process.Pid))
		}
		ratios = append(ratios, rates[0][pair]/rates[1][pair])
	}
	b.Logf("ratios: %.2f", ratios)
	b.ReportMetric(median(ratios), "ratio")
	for side, q := range queues {
		b.ReportMetric(median(rates[side]), q.name+"-tasks/s")
		b.ReportMetric(median(megabytes[side]), q.name+"-MB")
	}
}

// drain returns the tasks per second in the middle of a backlog, when every slot has polled and has work.
func (q taskQueue) drain(d *deployment) float64 {
	const tasks, first, last = 1600, 400, 1500 // multiples of the 100 jobs that pg-boss claims together
	d.exec(fmt.Sprintf("truncate %s cascade; insert into %[1]s %s from generate_series(1, %d); analyze %[1]s", q.table, q.rows, tasks))
	d.await(tasks, "("+q.completions+") completions")
	completion := func(n int) (at time.Time) {
		d.must(d.db.QueryRow(q.completions+" order by 1 offset $1 limit 1", n-1).Scan(&at))
		return at
	}
	return (last - first) / completion(last).Sub(completion(first)).Seconds()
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
