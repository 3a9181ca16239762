package ops

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
)

func TestAdviceForAHandlersException(t *testing.T) {
	t.Parallel()
	var c Cause
	c.Class, c.Error = "refused", "the endpoint returned 500 Internal Server Error"
	if got := causeAdvice(c, nil).Text; !strings.HasPrefix(got, "The handler has failed") {
		t.Errorf("got %q", got)
	}
}

func TestOutageOffersNoDiscard(t *testing.T) {
	t.Parallel()
	for _, class := range []string{"unreachable", "timeout", "throttled", "auth"} {
		a := causeAdvice(Cause{Class: class, Error: "down"}, nil)
		if text := a.Text + a.Remedy; strings.Contains(text, "discard") || strings.Contains(text, "skip") {
			t.Errorf("got %q", text)
		}
	}
}

func TestAdviceForDeferredTask(t *testing.T) {
	t.Parallel()
	for message, want := range map[string]string{
		"the handler deferred the task: not ready":    "The handler chose",
		"the endpoint returned 429 Too Many Requests": "The destination is overloaded",
	} {
		for _, outage := range []bool{false, true} {
			var c Cause
			c.Class, c.Error, c.Outage = cause.Deferred, message, outage
			if got := causeAdvice(c, nil).Text; !strings.HasPrefix(got, want) {
				t.Errorf("%q, outage %v: got %q", message, outage, got)
			}
		}
	}
}
