//go:build linux

package failover

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// cli runs the program in a directory that has outrider.yaml.
type cli struct {
	t            *testing.T
	program, dir string
}

func (c cli) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.program, args...)
	cmd.Dir, cmd.Env = c.dir, []string{"OUTRIDER_CONFIG=outrider.yaml", "GOGC=400"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// query runs a command, and decodes its output into result.
func (c cli) query(result any, args ...string) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), *patience)
	defer cancel()
	var stderr strings.Builder
	cmd := c.command(ctx, append(args, "-o", "json")...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err == nil && result != nil {
		err = json.Unmarshal(out, result)
	}
	if err != nil {
		return fmt.Errorf("outrider %s: %w\n%s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return nil
}

func (c cli) run(args ...string) {
	c.t.Helper()
	check(c.t, c.query(nil, args...))
}

// relay is a process of outrider run. Its log continues after a restart.
type relay struct {
	cli
	name     string
	process  *os.Process
	exited   chan error
	logStart int // where the log of this process begins
}

func (r *relay) start() {
	log, err := os.OpenFile(filepath.Join(r.dir, r.name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	check(r.t, err)
	defer log.Close()
	r.logStart = len(r.log())
	cmd := r.command(context.WithoutCancel(r.t.Context()), "run", "--watch")
	cmd.Stdout, cmd.Stderr = log, log
	check(r.t, cmd.Start())
	r.process, r.exited = cmd.Process, make(chan error, 1)
	go func() { r.exited <- cmd.Wait() }()
}

func (r *relay) checkStarted() error {
	if !strings.Contains(r.log()[r.logStart:], "msg=relaying") {
		return fmt.Errorf("%s has not started", r.name)
	}
	return nil
}

// running fails the test if the process has started, and then ended by itself.
func (r *relay) running() bool {
	r.t.Helper()
	if len(r.exited) > 0 {
		r.process = nil
		if err := <-r.exited; r.checkStarted() == nil {
			r.t.Fatalf("%s has exited: %v", r.name, err)
		}
	}
	return r.process != nil
}

// supervise acts as a service manager, because the program exits if it cannot open its only source.
func (r *relay) supervise() {
	r.t.Helper()
	if !r.running() {
		r.start()
	}
}

func (r *relay) stop(signal syscall.Signal) {
	r.t.Helper()
	if !r.running() {
		return
	}
	_ = r.process.Signal(signal) // it may just have failed to start
	await(r.t, func() error {
		select {
		case <-r.exited: //nolint:errcheck // the test has ended the process
			return nil
		default:
			return fmt.Errorf("%s does not stop", r.name)
		}
	})
	r.process = nil
}

func (r *relay) log() string {
	text, err := os.ReadFile(filepath.Join(r.dir, r.name))
	check(r.t, err)
	return string(text)
}
