package cli

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/demo"
	"github.com/outrider-dev/outrider/internal/app/cli/serve"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// The relay is killed, the receiver stopped and slowed, and a message
// poisoned, and the receiver is down when the shop closes: nothing is lost, out of order, or sent though it was rolled back.
func TestDemo(t *testing.T) {
	testkit.Timed(t, "the demo")
	t.Setenv(asProgram, "1") // for the relay and the operator's commands
	var out, log bytes.Buffer
	code := Run(t.Context(), []string{
		"demo", "--for", "4s", "--assert", "-o", "json", "--rate", "50",
		"--script", "500ms poison, 1s kill, 1500ms stop-broker, 2500ms start-broker, 3s slow, 3500ms stop-broker",
	}, strings.NewReader(""), &out, &log)
	if code != 0 {
		t.Fatalf("exit %d\n%s", code, log.String())
	}
	var v serve.DemoView
	if err := json.Unmarshal(out.Bytes(), &v); err != nil {
		t.Fatalf("%v: %s", err, out.String())
	}
	if !v.OK || v.Kills != 1 || v.Outages != 2 || v.Skipped != 1 || v.Committed == 0 || v.RolledBack == 0 || v.First <= 0 || v.Delivered+v.Skipped != v.Committed {
		t.Errorf("%+v\n%s", v, log.String())
	}
	for _, line := range []string{"killed the relay", "restarting it", "is FAILED (oversize) and blocks customer-", "outrider skip ", "the receiver is running again"} {
		if !strings.Contains(log.String(), line) {
			t.Errorf("nothing was said of %q:\n%s", line, log.String())
		}
	}
}

// The commands at the end can be run as they are printed.
func TestInvoked(t *testing.T) {
	t.Parallel()
	for arg, want := range map[string][2]string{
		"outrider":                           {"", "outrider"},
		"./outrider":                         {"", "./outrider"},
		"/tmp/go-build371/b001/exe/outrider": {"  go build ./cmd/outrider\n", "./outrider"},
	} {
		if build, program := serve.Invoked(filepath.FromSlash(arg)); build != want[0] || program != want[1] {
			t.Errorf("%s: %q, %q; want %q", arg, build, program, want)
		}
	}
}

// Who does not wait for the end is not told that the rest was lost.
func TestDemoLeftEarly(t *testing.T) {
	t.Parallel()
	for left, want := range map[bool]string{false: "lost           3", true: "lost           1"} {
		var out strings.Builder
		serve.WriteDemo(&out, serve.DemoView{Report: demo.Report{Committed: 5, Delivered: 2, Waiting: 2, Lost: 1, Left: left}})
		if got := strings.Join(strings.Fields(out.String()), " "); !strings.Contains(got, strings.Join(strings.Fields(want), " ")) || strings.Contains(got, "when you quit: 2") != left {
			t.Errorf("left early %v: %s", left, out.String())
		}
	}
}
