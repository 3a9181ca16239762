package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/demo"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/buildinfo"
)

// Demo is the command demo.
type Demo struct {
	For    *time.Duration `placeholder:"DURATION" help:"Stop placing orders after this time. Default: run until q is pressed or the process is interrupted."`
	Script string         `placeholder:"STEPS" help:"Timed actions, for example \"2s kill, 4s stop-broker, 6s start-broker, 7s poison, 8s slow, 9s fast\". The actions stop-broker and start-broker apply to the receiver."`
	Assert bool           `help:"Exit with an error if an event is lost, delivered out of order or sent after a rollback, or if the first delivery takes more than 30 s without a crash or outage."`
	Rate   int            `default:"100" help:"Orders per second, 1 to 1000."`
}

func (*Demo) Help() string {
	return "A simulated shop writes each order and its event to SQLite in one transaction. " +
		"A relay process delivers the events to an HTTP receiver, which compares them with the committed orders. " +
		"You can kill the relay, stop the receiver or enqueue a poison message, and check that no event is lost. " +
		"The demo prints the address of a web console, in which you can resolve the failures of a second destination."
}

// DemoView is the result of demo.
type DemoView struct {
	demo.Report
	First float64 `json:"first_delivery_seconds"` // from the start; 0: none
	P50   float64 `json:"latency_p50_seconds"`
	P95   float64 `json:"latency_p95_seconds"`
	P99   float64 `json:"latency_p99_seconds"`
	OK    bool    `json:"ok"`
}

func (c *Demo) Run(a *command.Invocation) (*output.Result, error) {
	script, err := demo.ParseScript(c.Script)
	if err != nil {
		return nil, &command.UsageError{Err: fmt.Errorf("--script: %w", err)}
	}
	if c.Rate < 1 || c.Rate > 1000 {
		return nil, command.Usagef("--rate must be between 1 and 1000, got %d", c.Rate)
	}
	var length time.Duration // 0: until somebody ends it
	if c.For != nil {
		if length = *c.For; length <= 0 {
			return nil, command.Usagef("--for must be greater than 0s, got %v", length)
		}
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	ctx, stop := signal.NotifyContext(a.Ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	keys, live, restore := terminal(a)
	defer restore()
	out := a.Out
	if a.JSON {
		out = a.Err // the report alone goes to standard output
	}
	report, err := demo.Run(ctx, demo.Config{
		Command: func(ctx context.Context, args ...string) *exec.Cmd { return exec.CommandContext(ctx, self, args...) },
		Out:     out, Live: live, Height: func() int { return height(a) }, Keys: keys, Rate: c.Rate, For: length, Script: script, Version: buildinfo.Version(),
	})
	restore()
	if errors.Is(err, demo.ErrScript) {
		return nil, &command.UsageError{Err: err}
	}
	if err != nil {
		return nil, err
	}
	verdict := report.Verdict()
	view := DemoView{report, output.Seconds(report.First), output.Seconds(report.P50), output.Seconds(report.P95), output.Seconds(report.P99), verdict == nil}
	if c.Assert {
		err = verdict
	}
	return a.Result(view, func(w io.Writer) { WriteDemo(w, view) }, ""), err
}

// WriteDemo writes the final report of the demo.
func WriteDemo(w io.Writer, v DemoView) {
	lost := v.Lost + v.Waiting
	if v.Left {
		lost = v.Lost
	}
	output.Table(w,
		[]string{"committed", fmt.Sprint(v.Committed), "lost", fmt.Sprint(lost)},
		[]string{"delivered", fmt.Sprint(v.Delivered), "out of order", fmt.Sprint(v.Breaks)},
		[]string{"skipped", fmt.Sprint(v.Skipped), "duplicates", fmt.Sprint(v.Duplicates)},
		[]string{"rolled back", fmt.Sprint(v.RolledBack), "sent after rollback", fmt.Sprint(v.Ghosts)},
	)
	if v.Left && v.Waiting > 0 {
		fmt.Fprintf(w, "undelivered when you quit: %d\n", v.Waiting)
	}
	if v.First > 0 {
		fmt.Fprintf(w, "the first event was delivered %.1f s after the start\n", v.First)
	}
	fmt.Fprintf(w, "the relay was killed %s, the receiver stopped %s\n", times(v.Kills), times(v.Outages))
	const db = "--db postgres://user@localhost:5432/app"
	build, program := Invoked(os.Args[0])
	fmt.Fprintf(w, "\nTo try Outrider on your own database:\n%s  %[2]s migrate up %[3]s\n  %[2]s dev %[3]s --to log:\n  %[2]s status %[3]s\n", build, program, db)
}

// Invoked says how the program that was started as arg is called again. What go
// run has built is gone by then.
func Invoked(arg string) (build, program string) {
	if strings.Contains(arg, string(filepath.Separator)+"go-build") {
		return "  go build ./cmd/outrider\n", "./outrider"
	}
	return "", arg
}

func times(n int) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}

// height is how many lines the terminal has that is written to; 0: nobody knows.
func height(a *command.Invocation) int {
	if out, ok := a.Out.(*os.File); ok {
		if _, n, err := term.GetSize(int(out.Fd())); err == nil {
			return n
		}
	}
	return 0
}

// terminal makes keys readable one by one, where both ends are a terminal.
// restore may be called twice.
func terminal(a *command.Invocation) (keys <-chan byte, live bool, restore func()) {
	none := func() {}
	in, ok := a.In.(*os.File)
	out, ok2 := a.Out.(*os.File)
	if a.JSON || !ok || !ok2 || !term.IsTerminal(int(in.Fd())) || !term.IsTerminal(int(out.Fd())) {
		return nil, false, none
	}
	before, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return nil, false, none
	}
	pressed := make(chan byte)
	done := make(chan struct{})
	// It reads until the process ends: a read from a terminal cannot be cut.
	go func() {
		var b [1]byte
		for {
			if n, err := in.Read(b[:]); err != nil || n == 0 {
				return
			}
			select {
			case pressed <- b[0]:
			case <-done:
				return
			}
		}
	}()
	restored := false
	return pressed, true, func() {
		if !restored {
			restored = true
			close(done)
			_ = term.Restore(int(in.Fd()), before)
		}
	}
}
