package worker_test

import (
	"io"
	"net/http"
	"sync/atomic"
	"testing"
)

func TestRepairBetweenARequestAndItsProbeFailsNoTask(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A")
	var requests atomic.Int64
	q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
		refuses := requests.Load() < 2
		if r.Method == http.MethodPost {
			requests.Add(1)
		}
		if refuses {
			w.WriteHeader(http.StatusMethodNotAllowed)
			return
		}
		w.Header().Set("Outrider-Probe", "1")
		_, _ = io.WriteString(w, "A\n")
	}), "retry_delay: 100ms, types: [A]")
	q.await(1, `status = 'DONE'`)
}
