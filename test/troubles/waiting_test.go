package troubles

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/task"
)

// serveWithSLA starts an instance with an SLA of one second, which records samples.
func (s *scene) serveWithSLA(settings string, handle http.HandlerFunc) {
	dialect := map[bool]outrider.Dialect{true: outrider.Postgres, false: outrider.MySQL}[s.server == "postgres"]
	_, err := migrate.Up(s.Context(), s.db, migrate.Options{Dialect: dialect, Set: migrate.Ops})
	s.must(err)
	server := httptest.NewServer(s.application(handlers{troubled: handle}))
	s.Cleanup(server.Close)
	s.url, s.settings = server.URL, ", sla: {max_age: 1s}"+settings
	s.run(service.Config{YAML: append(s.yaml(httpWorker(server.URL)), "metrics: {sample_every: 1s}\n"...)})
}

func snooze(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Outrider-Wait", "task")
	w.WriteHeader(http.StatusTooManyRequests)
	fmt.Fprint(w, "the job is not ready")
}

func TestSnoozeIsReportedWithoutAFailure(t *testing.T) {
	t.Parallel()
	for _, server := range testkit.Variants(t, "postgres", "mysql", "mariadb") {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			s := newScene(newDatabase(t, variant{server, "outbox_tasks", 1}))
			s.serveWithSLA("", func(w http.ResponseWriter, r *http.Request) {
				if s.callsOf(troubled) == 1 {
					http.Error(w, "first failure", http.StatusInternalServerError)
					return
				}
				snooze(w, r)
			})
			s.awaitOutput(`snoozed it \d+ times, first .*: the job is not ready\. Last error: .*first failure`, "explain", "1")
			s.awaitOutputWithout(`task 1 of type Troubled has been snoozing for .*, beyond its SLA of 1s`, "fail", "status")
			s.awaitRows(1, `errors like '{"snooze"%first failure%' and length(errors) < 600 and error like '%first failure%'`)
		})
	}
}

func TestFailureEndsTheSnoozesOfAGoHandler(t *testing.T) {
	t.Parallel()
	s := newScene(newDatabase(t, variant{"postgres", "outbox_tasks", 1}))
	s.startGo(time.Hour, func(context.Context) error {
		select {
		case <-s.released:
			return task.Reject(errors.New("too old"))
		default:
			return fmt.Errorf("the job is running: %w", task.Snooze(0))
		}
	})
	s.awaitOutput(`(?s)snoozed it \d+ times.*the job is running.*Its handler has run`, "explain", "1")
	s.release()
	s.awaitRows(1, `status = 'FAILED' and attempts = 1 and errors like '{"attempt":1%' and errors not like '%snooze%'`)
}

func TestAdoptedTableDoesNotDenyASnooze(t *testing.T) {
	t.Parallel()
	s := newScene(newDatabase(t, variant{"postgres", "jobs", 1}))
	s.start(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Outrider-Delay", "3600")
		snooze(w, r)
	})
	s.awaitOutput(`(?s)It was delayed or snoozed.*its handler may have run`, "explain", "1")
}

func TestDueRetryNamesItsLimit(t *testing.T) {
	t.Parallel()
	s := newScene(newDatabase(t, variant{"postgres", "outbox_tasks", 4}))
	s.add(troubled, 900)
	s.serveWithSLA(", rate: 10/s", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Outrider-Row") == "1" {
			http.Error(w, "first failure", http.StatusInternalServerError)
		}
	})
	const blame = "fix the handler"
	s.awaitOutputWithout(`(?s)1 task waits on rate: 10/s for a retry.*first failure.*wait on rate: 10/s across all workers`, blame, "status")
	s.awaitOutputWithout(`(?s)wait on rate: 10/s.*It is due.*first failure`, "has been failing", "explain", "1")
	s.awaitRows(1, `id = 1 and attempts = 1`)
}
