//go:build linux

package chaos_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const envEndpoint = "OUTRIDER_CHAOS_ENDPOINT"

// endpointSpec is a webhook's receiver in a process of its own, which writes down what it gets
// before it answers.
type endpointSpec struct{ Address, File string }

func runEndpoint(s endpointSpec) error {
	f, err := os.OpenFile(s.File, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	var mu sync.Mutex
	return http.ListenAndServe(s.Address, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { //nolint:gosec // for a test on this host
		if r.Method == http.MethodGet {
			http.ServeFile(w, r, s.File)
			return
		}
		body, err := io.ReadAll(r.Body)
		if err == nil {
			mu.Lock()
			err = json.NewEncoder(f).Encode([]string{r.Header.Get("Webhook-Id"), r.Header.Get("Outrider-Key"), string(body)})
			mu.Unlock()
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}))
}

// endpoint is such a process.
type endpoint struct {
	t    *testing.T
	spec endpointSpec
	cmd  *exec.Cmd
}

func newEndpoint(t *testing.T) (halted, string) {
	t.Helper()
	e := &endpoint{t: t, spec: endpointSpec{fmt.Sprint("127.0.0.1:", testdb.AssignedPort(t)), filepath.Join(t.TempDir(), "got")}}
	e.run("start")
	t.Cleanup(func() { e.run("kill") })
	return e, "http://" + e.spec.Address
}

func (e *endpoint) run(args ...string) string {
	e.t.Helper()
	signals := map[string]syscall.Signal{"pause": syscall.SIGSTOP, "resume": syscall.SIGCONT, "kill": syscall.SIGKILL, "stop": syscall.SIGTERM}
	if args[0] != "start" {
		if err := e.cmd.Process.Signal(signals[args[0]]); err != nil {
			e.t.Error(err)
		}
		if args[0] == "kill" || args[0] == "stop" {
			_ = e.cmd.Wait() // it was killed
		}
		return ""
	}
	text, err := json.Marshal(e.spec)
	if err != nil {
		e.t.Fatal(err)
	}
	e.cmd = exec.Command(os.Args[0]) //nolint:gosec // this binary
	e.cmd.Env = append(os.Environ(), envEndpoint+"="+string(text))
	e.cmd.Stderr = os.Stderr
	if err := e.cmd.Start(); err != nil {
		e.t.Fatal(err)
	}
	return ""
}

func readEndpoint(t *testing.T, url string) (all []landed) {
	t.Helper()
	resp, err := http.Get(url) //nolint:gosec // the test's own
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	for d := json.NewDecoder(resp.Body); ; {
		var line [3]string
		if err := d.Decode(&line); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(fmt.Errorf("after %d lines: %w", len(all), err))
		}
		all = append(all, landed{line[0], line[1], line[2]})
	}
}
