package troubles

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/service/all"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// The types of tasks. The first row is the troubled one.
const troubled, sound, export = "Troubled", "Sound", "Export"

const soundTasks = 20

// scene runs workers, and counts the calls of their handlers.
type scene struct {
	*database
	// release ends the handlers that wait in block.
	release  func()
	released <-chan struct{}
	settings string // further ones of the worker, each after a comma
	url      string // of the worker, if commands must have the same one

	mu    sync.Mutex
	calls map[string]int // by type
	log   strings.Builder
}

func newScene(d *database) *scene {
	ctx, release := context.WithCancel(d.Context())
	s := &scene{database: d, release: release, released: ctx.Done(), calls: map[string]int{}}
	s.add(troubled, 1)
	s.Cleanup(func() {
		if s.Failed() {
			s.Log(s.logged())
		}
	})
	return s
}

func (s *scene) block(http.ResponseWriter, *http.Request) { <-s.released }

func (s *scene) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(line)
}

func (s *scene) logged() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.String()
}

func (s *scene) record(taskType string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls[taskType]++
}

func (s *scene) callsOf(taskType string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.calls[taskType]
}

func (s *scene) awaitCalls(taskType string, n int) {
	s.Helper()
	testkit.Until(s, fmt.Sprint("call ", n, " of ", taskType), func() bool { return s.callsOf(taskType) >= n })
}

func (s *scene) wantCalls(taskType string, want int) {
	s.Helper()
	if n := s.callsOf(taskType); n != want {
		s.Errorf("the handler of %s had %d calls, want %d", taskType, n, want)
	}
}

// handlers are an application's, by type. Tasks of other types succeed.
type handlers map[string]http.HandlerFunc

func (s *scene) application(h handlers) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodOptions {
			w.Header().Set("Outrider-Probe", "1")
			fmt.Fprintf(w, "%s\n%s\n%s\n", troubled, sound, export)
			return
		}
		taskType := r.Header.Get("Outrider-Type")
		s.record(taskType)
		if handle := h[taskType]; handle != nil {
			handle(w, r)
		}
	})
}

// yaml returns a configuration with further settings of the worker.
func (s *scene) yaml(worker string) []byte {
	text := fmt.Sprintf("sources:\n  - name: main\n    %s: {dsn: %q, max_conns: 4}", s.pick("postgres", "mysql"), s.dsn)
	if s.table == "jobs" {
		text += jobsMapping
	}
	return []byte(patient.YAML(fmt.Sprintf("%s\nworkers: [{name: tasks, concurrency: %d, retry_delay: 200ms, max_attempts: 3, %s}]\n", text, s.concurrency, worker+s.settings)))
}

func httpWorker(url string) string {
	return fmt.Sprintf("url: %q, http: {allow: [127.0.0.1/32]}, timeout: 1h", url)
}

// serve starts an instance that sends the tasks to an endpoint.
func (s *scene) serve(endpoint http.Handler) {
	server := httptest.NewServer(endpoint)
	s.Cleanup(server.Close)
	s.run(service.Config{YAML: s.yaml(httpWorker(server.URL))})
}

// start starts an instance, and waits until the troubled task has reached its handler.
func (s *scene) start(handle http.HandlerFunc) {
	s.serve(s.application(handlers{troubled: handle}))
	s.awaitCalls(troubled, 1)
}

// startGo is start for a Go handler.
func (s *scene) startGo(timeout time.Duration, handle func(context.Context) error) {
	do := func(ctx context.Context, t *store.Task) error {
		s.record(t.Type)
		if t.Type == sound {
			return nil
		}
		return handle(ctx)
	}
	s.run(service.Config{YAML: s.yaml(""), Tasks: map[string]task.Type{troubled: {Do: do, Timeout: timeout}, sound: {Do: do}}})
	s.awaitCalls(troubled, 1)
}

func (s *scene) run(c service.Config) {
	c.SkipMigrations, c.Logger = true, slog.New(slog.NewTextHandler(s, nil))
	c.Drivers = []service.Driver{all.Driver{}}
	instance, err := service.New(s.Context(), c)
	s.must(err)
	var running sync.WaitGroup
	running.Go(func() {
		if err := instance.Run(s.Context()); err != nil {
			s.Error(err)
		}
	})
	s.Cleanup(running.Wait)
}

// othersComplete adds the sound tasks, and requires that each runs once.
func (s *scene) othersComplete() {
	s.Helper()
	s.add(sound, soundTasks)
	s.awaitRows(soundTasks, `task_type = 'Sound' and status = 'DONE' and attempts = 1`)
	s.wantCalls(sound, soundTasks)
}

// othersNeedOnlyASlot is othersComplete for a troubled task that keeps its slot until end is called.
func (s *scene) othersNeedOnlyASlot(end func()) {
	s.Helper()
	if s.concurrency == 1 {
		end()
		s.othersComplete()
		return
	}
	s.othersComplete()
	end()
}

// completesOnce requires that the troubled task becomes complete without another call.
func (s *scene) completesOnce() {
	s.Helper()
	s.awaitRows(1, `id = 1 and status = 'DONE' and attempts = 1`)
	s.wantCalls(troubled, 1)
}

// awaitOutput repeats a command until its output matches a pattern, and blames no stopped worker.
func (s *scene) awaitOutput(pattern string, command ...string) {
	s.Helper()
	s.awaitOutputWithout(pattern, "has stopped", command...)
}

// awaitOutputWithout repeats a command until its output matches a pattern, and lacks a text.
func (s *scene) awaitOutputWithout(pattern, unwanted string, command ...string) {
	s.Helper()
	file, want := filepath.Join(s.TempDir(), "outrider.yaml"), regexp.MustCompile(pattern)
	unused := httptest.NewServer(http.NotFoundHandler())
	defer unused.Close()
	s.must(os.WriteFile(file, s.yaml(httpWorker(cmp.Or(s.url, unused.URL))), 0o600))
	testkit.Eventually(s, func() error {
		out, _ := exec.CommandContext(s.Context(), testkit.Program(s), append(command, "-c", file)...).CombinedOutput() // an error is in out
		if want.Match(out) && !strings.Contains(string(out), unwanted) {
			s.Logf("%s:\n%s", command, out)
			return nil
		}
		ctxtime.Sleep(s.Context(), time.Second) // each try starts a process
		return fmt.Errorf("the output of %s does not match %s:\n%s", command, pattern, out)
	})
}
