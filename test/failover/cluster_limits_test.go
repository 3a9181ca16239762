//go:build linux

package failover

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"
)

// meter is an endpoint that counts calls.
type meter struct {
	mu sync.Mutex
	// running and peak count by type and group.
	running, peak map[string]int
	calls         map[int]int
	workers       map[string]int
	last          time.Time
}

func (m *meter) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	var task struct {
		N     int
		Group string
	}
	if err := json.NewDecoder(request.Body).Decode(&task); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	m.mu.Lock()
	m.calls[task.N]++
	m.workers[request.URL.Path]++
	m.running[task.Group]++
	m.peak[task.Group] = max(m.peak[task.Group], m.running[task.Group])
	m.last = time.Now()
	m.mu.Unlock()
	time.Sleep(40 * time.Millisecond)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running[task.Group]--
}

// Row locks are local to a node, so only conflicts at COMMIT separate the workers of different nodes.
func (g *galera) testLimits() {
	t := g.t
	const backlog = 200
	for _, c := range []struct {
		taskType            string
		groups, concurrency int
		rate, burst         int // per second, and at once
	}{
		{taskType: "Free", groups: 1, concurrency: 3 * 8},
		// These two limits exceed the 8 slots of a worker, which could otherwise run every task.
		{taskType: "Shared", groups: 1, concurrency: 10},
		{taskType: "Grouped", groups: 10, concurrency: 1},
		{taskType: "Rated", groups: 1, concurrency: 3 * 8, rate: 20, burst: 2},
		{taskType: "GroupRated", groups: 1, concurrency: 3 * 8, rate: 20, burst: 2},
		{taskType: "Costly", groups: 1, concurrency: 3 * 8, rate: 20, burst: 22},
	} {
		nodes := g.database("limits")
		t.Run(c.taskType, func(t *testing.T) {
			m := &meter{running: map[string]int{}, peak: map[string]int{}, calls: map[int]int{}, workers: map[string]int{}}
			endpoint := httptest.NewServer(m)
			t.Cleanup(endpoint.Close)
			clusterProcess{"limits", nodes[0].address, endpoint.URL}.cli(t).run("migrate", "up", "--set", "tasks")
			for i, node := range nodes {
				clusterProcess{"limits", node.address, fmt.Sprint(endpoint.URL, "/", i)}.start(t)
			}
			began := time.Now()
			_, err := nodes[0].app.Exec(fmt.Sprintf(`insert into outbox_tasks (task_type, group_key, payload)
				select '%s', seq mod %d, json_object('n', seq, 'group', concat(seq mod %[2]d)) from seq_1_to_%d`, c.taskType, c.groups, backlog))
			check(t, err)
			await(t, func() error {
				if n := nodes[0].admin.Text("select count(*) from outbox_tasks where status <> 'DONE'"); n != "0" {
					return fmt.Errorf("%s tasks are unfinished", n)
				}
				return nil
			})

			m.mu.Lock()
			defer m.mu.Unlock()
			took := m.last.Sub(began)
			t.Logf("%d tasks in %v; by worker: %v; most at once, by group: %v", backlog, took, m.workers, m.peak)
			for n := 1; n <= backlog; n++ {
				if m.calls[n] != 1 {
					t.Errorf("task %d ran %d times", n, m.calls[n])
				}
			}
			for group, peak := range m.peak {
				if peak > c.concurrency {
					t.Errorf("%d tasks of group %s ran at once, want at most %d", peak, group, c.concurrency)
				}
			}
			if c.rate > 0 && float64(c.burst)+took.Seconds()*float64(c.rate) < backlog {
				t.Errorf("the tasks started faster than %d per second", c.rate)
			}
			if len(m.workers) < 2 {
				t.Error("the workers did not compete")
			}
		})
	}
}
