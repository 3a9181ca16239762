package embedded

import (
	"context"
	"strings"
	"testing"
	"time"
)

func TestShutdownWait(t *testing.T) {
	t.Parallel()
	const file = `relay: {soft_timeout: 90s}`
	for name, c := range map[string]struct {
		property, file string
		want           time.Duration
	}{
		"default":  {"", "", 20 * time.Second},
		"file":     {"", file, 90 * time.Second},
		"property": {"45000ms", file, 45 * time.Second},
		"no wait":  {"0ms", file, 0},
	} {
		s := application()
		s.FileText, s.Properties = c.file, map[string]string{}
		if c.property != "" {
			s.Properties[shutdownWaitProperty] = c.property
		}
		files := &certificateFiles{onlyNames: true}
		draft, err := configure(s, files, &login{files: files}, func(string) {})
		if err != nil {
			t.Fatal(name, err)
		}
		parsed, err := draft.Parse()
		if err != nil {
			t.Fatal(name, err)
		}
		if got := max(0, parsed.Relay.SoftTimeout); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestOnlyAStoppingChildAsksForAnInterrupt(t *testing.T) {
	t.Parallel()
	stopped, stop := context.WithCancel(t.Context())
	stop()
	for _, c := range []struct {
		mode          string
		stopping, ask bool
	}{{modeRun, true, true}, {modeRun, false, false}, {modeTest, true, false}} {
		var out strings.Builder
		ctx, process := t.Context(), &child{out: &output{w: &out}, settings: Settings{Mode: c.mode}}
		if c.stopping {
			ctx = stopped
		}
		if asked := process.interrupt(ctx); asked != c.ask || strings.HasPrefix(out.String(), "interrupt") != c.ask {
			t.Errorf("%+v: got %t and the output %q", c, asked, &out)
		}
	}
}
