package worker_test

import (
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func (q queue) awaitSchedules(want int, where string) {
	q.Helper()
	testkit.Until(q, where, func() bool {
		var n int
		q.must(q.db.QueryRow(`select count(*) from outbox_task_schedules where ` + where).Scan(&n))
		return n == want
	})
}

func TestEndpointDeclaresSchedules(t *testing.T) {
	t.Parallel()
	q := newQueue(t)
	q.declares = true
	var probes atomic.Int32
	url := q.serve(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			if _, err := time.Parse(time.RFC3339, r.Header.Get("Scheduled-At")); err != nil {
				t.Errorf("the task lacks its occurrence: %v", r.Header)
			}
			return
		}
		if r.Header.Get("Outrider-Probe") == "" && r.Header.Get("Outrider-Signature") != "" && probes.Load() == 2 { // the probe for failure handlers follows the first answer
			return
		}
		if r.Header.Get("Outrider-Probe") != "schedules" || r.Header.Get("Outrider-Signature") == "" {
			t.Errorf("the probe has the headers %v", r.Header)
		}
		if probes.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Outrider-Probe", "1")
		_, _ = io.WriteString(w, `{"schedules":[{"type":"A","every_seconds":1},{"type":"B","cron":"0 3 * * *","zone":"Seoul\u0000"},
			{"type":"C","every_seconds":1.5},{"type":"D","every_seconds":1},{"type":"Other","every_seconds":1}]}`)
	})
	q.start(url, `types: [A, B, C, D], schedules: [{type: D, cron: "@yearly"}]`)
	q.awaitSchedules(2, `name = 'B' and problem like 'zone is%' or name = 'C' and problem like 'every must%'`)
	q.awaitSchedules(1, `name = 'D' and cron = '@yearly'`)
	q.awaitSchedules(0, `name = 'Other'`)
	q.await(1, `id = 1 and task_type = 'A' and status = 'DONE'`)
}

func TestPausedWorkerEnqueuesNoOccurrence(t *testing.T) {
	t.Parallel()
	q := newQueue(t)
	pool, _ := q.start(q.serve(func(http.ResponseWriter, *http.Request) {}), `schedules: [{type: A, cron: "0 0 29 2 *", payload: "[1]"}]`)
	pool.SetPaused([]string{"w0"})
	q.awaitSchedules(1, `next_at is not null`)
	_, err := q.db.Exec(`update outbox_task_schedules set next_at = 1, declared_at = 1`)
	q.must(err)
	q.awaitSchedules(1, `declared_at > 1 and next_at = 1`) // the worker has renewed the due row
	q.await(0, `true`)
	pool.SetPaused(nil)
	q.await(1, `status = 'DONE' and cast(payload as text) = '[1]'`)
}
