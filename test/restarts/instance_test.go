package restarts

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"text/template"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
)

const distance = 2 * time.Millisecond

// generation is one configuration of an instance, and the variables of testdata/outrider.yaml.
type generation struct {
	// Hasty selects a shutdown wait that no gated handler meets. Otherwise the wait has no practical limit.
	Hasty, Embedded, SharedRate, Backlog bool
	Dialect, DSN, URL                    string

	instance *instance
	stopped  atomic.Pointer[time.Time] // just before it was asked to stop
}

func (g *generation) String() string {
	return fmt.Sprintf("process %d (hasty: %t)", g.instance.cmd.Process.Pid, g.Hasty)
}

// instance is one process of the program, with its own proxy to the database.
type instance struct {
	*scenario
	current  *generation
	endpoint *endpoint
	proxy    *faults.Proxy
	file     string
	cmd      *exec.Cmd
	exited   chan struct{}

	mu     sync.Mutex
	output strings.Builder
}

func (s *scenario) start(hasty bool) *instance {
	in := &instance{scenario: s, endpoint: s.sharedEndpoint, proxy: faults.NewProxy(s.t, s.db.address.Host),
		file: filepath.Join(s.t.TempDir(), "outrider.yaml"), exited: make(chan struct{})}
	in.proxy.SetDelay(distance)
	args, ready := []string{"run", "--watch", "-c", in.file}, "relaying"
	if s.embedded {
		in.endpoint, args, ready = newEndpoint(s.ledger), []string{"embedded"}, "\nready "
	}
	text := in.configure(hasty)
	in.cmd = exec.CommandContext(s.t.Context(), testkit.Program(s.t), args...)
	input, err := in.cmd.StdinPipe()
	check(s.t, err)
	output, err := in.cmd.StdoutPipe()
	check(s.t, err)
	in.cmd.Stderr = in.cmd.Stdout
	check(s.t, in.cmd.Start())
	calls := &parent{handler: in.endpoint.handlerFor(in.current), abandon: map[uint64]context.CancelFunc{}, input: json.NewEncoder(input)}
	go in.read(bufio.NewReader(output), calls)
	s.t.Cleanup(func() {
		if <-in.exited; s.t.Failed() {
			s.t.Logf("process %d:%s", in.cmd.Process.Pid, &in.output)
		}
	})
	if s.embedded {
		calls.send(map[string]any{"mode": "run", "dsn": in.current.DSN, "file_text": text, "tasks": struct{}{}})
	}
	in.awaitOutput(ready, 1)
	return in
}

// configure begins a generation, and writes its file.
func (in *instance) configure(hasty bool) string {
	dsn := *in.db.address
	dsn.Host = in.proxy.Addr()
	g := &generation{Hasty: hasty, Embedded: in.embedded, SharedRate: in.sharedRate, Backlog: in.backlog,
		Dialect: in.db.dialect, DSN: dsn.String(), instance: in}
	server := httptest.NewServer(in.endpoint.handlerFor(g))
	in.t.Cleanup(server.Close)
	g.URL, in.current = server.URL, g
	var text strings.Builder
	check(in.t, template.Must(template.ParseFiles("testdata/outrider.yaml")).Execute(&text, g))
	file := patient.YAML(text.String())
	check(in.t, os.WriteFile(in.file+".new", []byte(file), 0o600))
	check(in.t, os.Rename(in.file+".new", in.file))
	return file
}

func (in *instance) read(output *bufio.Reader, calls *parent) {
	defer close(in.exited)
	ctx, cancel := context.WithCancel(in.t.Context())
	defer cancel()
	for line, err := output.ReadString('\n'); err == nil; line, err = output.ReadString('\n') {
		if calls.receive(ctx, line, output) {
			continue
		}
		if strings.TrimSpace(line) == "interrupt" {
			close(in.endpoint.interrupted)
		}
		in.mu.Lock()
		in.output.WriteString("\n" + strings.TrimSuffix(line, "\n"))
		in.mu.Unlock()
	}
	_ = in.cmd.Wait() // awaitExit checks the exit code
}

func (in *instance) countOutput(text string) int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return strings.Count(in.output.String(), text)
}

func (in *instance) awaitOutput(text string, count int) {
	in.await(fmt.Sprintf("the output %q", text), func() bool {
		if in.hasExited() {
			in.t.Fatalf("%v has exited", in.current)
		}
		return in.countOutput(text) >= count
	})
}

func (in *instance) hasExited() bool {
	select {
	case <-in.exited:
		return true
	default:
		return false
	}
}

// reload returns when the previous generation has begun to stop.
func (in *instance) reload(hasty bool) {
	const done = "configuration reloaded"
	before := in.countOutput(done)
	in.configure(hasty)
	in.awaitOutput(done, before+1)
}

func (in *instance) terminate() {
	in.current.stopped.Store(new(time.Now()))
	check(in.t, in.cmd.Process.Signal(syscall.SIGTERM))
}

// terminateDuringClaim sends SIGTERM when a claim has committed, but the response is still in flight.
// If it observes no such claim within a few seconds, the stop is an ordinary one.
func (in *instance) terminateDuringClaim() {
	var once sync.Once
	earlier := in.claims() // their tasks can be waiting
	isDelayed := func(r row) bool { return !slices.Contains(earlier, r) && !in.ledger.wasRequested(r.ID) }
	in.proxy.LoseAnswer(func(request []byte) bool {
		if bytes.Contains(request, []byte("outrider-")) { // the new value of claimed_by
			once.Do(func() { in.proxy.SetDelay(1500 * time.Millisecond) })
		}
		return false
	})
	began := time.Now()
	in.await("a claim whose response is delayed", func() bool {
		return time.Since(began) > 5*time.Second || slices.ContainsFunc(in.claims(), isDelayed)
	})
	in.terminate()
	once.Do(func() {})
	in.proxy.SetDelay(distance)
}

// claims returns the rows that the process has claimed.
func (in *instance) claims() []row {
	return in.db.rows(fmt.Sprintf(`status = 'RUNNING' and claimed_by not like 'outrider-interrupted-%%' and worker like '%%-%d'`, in.cmd.Process.Pid))
}

// awaitExit also checks that the process has left no claim behind.
func (in *instance) awaitExit() {
	in.await("the end of "+in.current.String(), in.hasExited)
	if !in.cmd.ProcessState.Success() {
		in.t.Fatalf("%v: %v", in.current, in.cmd.ProcessState)
	}
	if left := in.claims(); len(left) > 0 {
		in.t.Fatalf("%v has abandoned its claims, which will count as crashes: %v", in.current, left)
	}
}
