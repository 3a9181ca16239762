package embedded

import (
	"cmp"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
)

func TestHints(t *testing.T) {
	const timedOut = "the task timed out without a response (timeout: 1h0m0s)"
	c := &config.Config{Sources: make([]config.Source, 1), Workers: make([]config.Worker, 1)}
	h := hintsFor(c)
	h.Command = "'/my $1/ctl'"
	for text, want := range map[string]string{ // empty if it is unchanged
		"outrider status; then: outrider ops resume 7": "'/my $1/ctl' status; then: '/my $1/ctl' ops resume 7",
		timedOut:                                                           "the task timed out without a response (outrider.worker.timeout: 1h0m0s)",
		"The limit is timeout: 5s.":                                        "The limit is outrider.worker.timeout: 5s.",
		"wait for the worker's timeout":                                    "wait for outrider.worker.timeout",
		"raise max_connections, or lower max_conns.":                       "raise max_connections, or lower outrider.embedded.max-conns.",
		"set retention.archive; see docs":                                  "set outrider.retention.archive; see docs",
		"retire it: outrider retire order-view --dry-run":                  "retire it: '/my $1/ctl' retire order-view --dry-run --db DSN",
		"add retention.blackouts":                                          "",
		"schema outrider does not exist":                                   "",
		"read failed (timeout: 5s)":                                        "",
		"The limit is http.timeout: 5s.":                                   "",
		`--where 'error:"it'\''s outrider status or max_conns"' --dry-run`: "",
	} {
		if got := h.Apply(text); got != cmp.Or(want, text) {
			t.Errorf("%q became %q", text, got)
		}
	}
	if got := h.applyToLog("key", "outrider status"); got != "outrider status" {
		t.Errorf("an event's key became %q", got)
	}
	c.Workers[0].Types = []config.TaskType{{Timeout: time.Second}}
	if got := hintsFor(c).Apply("raise the worker's timeout: outrider status"); got != "raise outrider.worker[.types.TYPE].timeout: outrider status" {
		t.Errorf("with a type's timeout, and no launcher: %q", got)
	}
	c.Workers = make([]config.Worker, 2)
	if got := hintsFor(c).Apply(timedOut); got != timedOut {
		t.Errorf("with a worker that has no properties: %q", got)
	}
}
