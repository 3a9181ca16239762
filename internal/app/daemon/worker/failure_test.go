package worker_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/store"
)

// parent is an embedded application whose overdue handlers end when ended is closed.
type parent struct {
	taskcall.Transport
	ended chan struct{}
}

func (p parent) AwaitHandler(ctx context.Context, _ *outrider.Record) bool {
	select {
	case <-p.ended:
		return true
	case <-ctx.Done():
		return false
	}
}

func TestFailureTaskWaitsForTheHandler(t *testing.T) {
	t.Parallel()
	for name, embedded := range map[string]bool{"embedded": true, "separate": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := newQueue(t)
			_, err := q.db.ExecContext(t.Context(), `insert into outbox_tasks (task_type, unique_key, batch) values ('A', '42', 'up/é')`)
			q.must(err)
			var running atomic.Bool
			ended := make(chan struct{})
			var failure store.TaskFailure
			q.configure = func(c *worker.Config) {
				if c.Endpoints[0].Types[0].Timeout = testkit.Patience; embedded { // only the request times out early
					c.Endpoints[0].Parent = parent{c.Endpoints[0].Transport, ended}
				}
			}
			running.Store(true)
			q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.Method != http.MethodPost:
					w.WriteHeader(http.StatusNotFound)
				case r.Header.Get("Outrider-Batch") == "up/%C3%A9":
					_, _ = io.Copy(io.Discard, r.Body)
					<-r.Context().Done()
				default:
					text, err := base64.StdEncoding.DecodeString(r.Header.Get("Outrider-Failure"))
					if err != nil || json.Unmarshal(text, &failure) != nil || running.Load() {
						t.Errorf("the failure handler got %q while the handler was running: %t", text, running.Load())
					}
				}
			}), "timeout: 500ms, max_attempts: 1, rate: 1/h, types: [{name: A, on_failed: true}]")

			q.await(1, `task_type = 'A.failed' and status = 'PENDING' and available_at > created_at + 10e6`)
			if !embedded {
				return
			}
			running.Store(false)
			close(ended)
			q.await(1, `task_type = 'A.failed' and status = 'DONE' and done_at < created_at + 10e6`)
			if failure.Key != "42" || failure.Batch != "up/é" || failure.Class != "timeout" || !failure.MayHaveRun {
				t.Errorf("got %+v", failure)
			}
		})
	}
}

func TestFailureTaskAfterALostConnection(t *testing.T) {
	t.Parallel()
	const delayed, due = `available_at > created_at + 600e6 and status = 'PENDING'`, `status = 'DONE'`
	drop := func(http.ResponseWriter) { panic(http.ErrAbortHandler) }
	reject := func(w http.ResponseWriter) { w.WriteHeader(http.StatusUnprocessableEntity) }
	for name, c := range map[string]struct {
		embedded  bool
		responses []func(http.ResponseWriter)
		want      string
	}{
		"last attempt":    {false, []func(http.ResponseWriter){drop}, delayed},
		"earlier attempt": {false, []func(http.ResponseWriter){drop, reject}, delayed},
		"answered":        {false, []func(http.ResponseWriter){reject}, due},
		"embedded":        {true, []func(http.ResponseWriter){drop}, due},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := newQueue(t, "A")
			if c.embedded {
				q.configure = func(c *worker.Config) { c.Endpoints[0].Parent = parent{Transport: c.Endpoints[0].Transport} }
			}
			var requests atomic.Int64
			q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPost && r.Header.Get("Outrider-Type") == "A" {
					c.responses[requests.Add(1)-1](w)
				}
			}), fmt.Sprintf("retry_delay: 1s, types: [{name: A, max_attempts: %d, on_failed: true}]", len(c.responses)))
			q.await(1, `task_type = 'A.failed' and `+c.want)
		})
	}
}

func TestUnusedFailureHandlerIsLogged(t *testing.T) {
	t.Parallel()
	q := newQueue(t)
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	q.must(err)
	t.Cleanup(func() { q.must(file.Close()) })
	logged := func() string {
		text, err := os.ReadFile(file.Name())
		q.must(err)
		return string(text)
	}
	q.declares, q.configure = true, func(c *worker.Config) { c.Logger = slog.New(slog.NewTextHandler(file, nil)) }
	q.start(q.serve(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Outrider-Probe", "1")
		_, _ = io.WriteString(w, "A\nA.failed\nB\nB.failed\n")
	}), "types: [{name: A, on_failed: true}, B]")
	testkit.Until(t, "the worker has warned", func() bool { return strings.Contains(logged(), "type=B") })
	if strings.Contains(logged(), "type=A") {
		t.Error(logged())
	}
}
