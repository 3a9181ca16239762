package httpsink

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

var delivered = sink.Result{Status: sink.Delivered}

func (h *host) enterUntried(ctx context.Context) (leave func(sink.Result), refusal sink.Result) {
	return h.enter(ctx, &h.down, new(message("", "")), false)
}

// A host gets as many requests a second as it is said to take, and hardly fewer.
func TestRateOfAHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most, seconds = 100, 10
		h := open(t, Config{MaxPerSecond: most}).host("a")
		var mu sync.Mutex
		var at []time.Duration
		from := time.Now()
		var all sync.WaitGroup
		for range 200 {
			all.Go(func() {
				for time.Since(from) < seconds*time.Second {
					leave, r := h.enterUntried(t.Context())
					if leave == nil {
						if r.Status != sink.NotSent || r.Class != sink.ClassThrottled || r.RetryAfter <= 0 {
							t.Errorf("refused by %+v", r)
							return
						}
						time.Sleep(r.RetryAfter)
						continue
					}
					mu.Lock()
					at = append(at, time.Since(from))
					mu.Unlock()
					leave(delivered)
				}
			})
		}
		all.Wait()
		for i, x := range at {
			if j := i + most + most/10; j < len(at) && at[j]-x < time.Second {
				t.Fatalf("%d requests within %v", j-i+1, at[j]-x)
			}
		}
		if len(at) < most*seconds*95/100 {
			t.Errorf("%d requests in %d seconds", len(at), seconds)
		}
	})
}

// A host that does not answer is asked by one request now and then; what it says no to is an
// answer, and what was cut off says nothing.
func TestHostThatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := open(t, Config{}).host("a")
		ask := func(want bool, r sink.Result) {
			t.Helper()
			leave, refused := h.enterUntried(t.Context())
			if (leave != nil) != want || !want && (refused.Status != sink.NotSent || refused.Class != sink.ClassUnreachable) {
				t.Fatalf("asked: %v, want %v; %+v", leave != nil, want, refused)
			}
			if leave != nil {
				leave(r)
			}
		}
		no, cut := sink.Result{Status: sink.Retry, Class: sink.ClassRefused}, sink.Result{Status: sink.Unknown, Class: sink.ClassStopped}
		silent := sink.Result{Status: sink.Unknown, Class: sink.ClassTimeout}
		for range 2 * hostFailures {
			ask(true, no)
			ask(true, cut)
		}
		for range hostFailures {
			ask(true, silent)
		}
		ask(false, silent)
		time.Sleep(hostPause + time.Millisecond)
		leave, _ := h.enterUntried(t.Context())
		ask(false, silent) // beside the one that finds out
		leave(silent)
		ask(false, silent)
		time.Sleep(hostPause + time.Millisecond)
		ask(true, delivered)
		ask(true, delivered)
	})
}

// What one host does not take now is told from what none does.
func TestOtherHostsTakeTheirs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, Config{})
		away := sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable}
		is := func(host string, want bool) {
			t.Helper()
			if got := s.placed(s.host(host), away).Part; got != want {
				t.Errorf("%s: others take theirs: %v, want %v", host, got, want)
			}
		}
		is("a", false)
		s.placed(s.host("a"), delivered)
		is("a", false)
		is("b", true)
		s.placed(s.host("b"), delivered)
		is("a", true)
		is("b", true)
		time.Sleep(fresh)
		is("a", false)
		if s.placed(s.host("a"), sink.Result{Status: sink.Reject, Class: sink.ClassRefused}).Part {
			t.Error("a refusal speaks of the message")
		}
	})
}

// A host that answers shows that it alone wants to be left alone, if there are others.
func TestAnswerOfOneHost(t *testing.T) {
	busy := sink.Result{Status: sink.Retry, Class: sink.ClassThrottled}
	for want, targets := range map[bool][]string{
		false: {"https://a.test/{type}", "https://a.test/x"},
		true:  {"https://a.test/{type}", "https://b.test/x"},
	} {
		var rules route.Rules
		for _, to := range targets {
			r, err := route.ParseRule("", to)
			if err != nil {
				t.Fatal(err)
			}
			rules = append(rules, r)
		}
		s := open(t, Config{URLs: rules})
		if got := s.placed(s.host("a.test"), busy).Part; got != want {
			t.Errorf("%q: %v, want %v", targets, got, want)
		}
		s.host("b.test")
		if !s.placed(s.host("a.test"), busy).Part {
			t.Errorf("%q: another host was called", targets)
		}
	}
	for _, to := range []string{"https://{header.host}/x", "{header.url}"} {
		if !severalHosts(route.Rules{{To: template(t, to)}}) {
			t.Errorf("%s: the event says which host", to)
		}
	}
}

func template(t *testing.T, text string) (to route.Template) {
	t.Helper()
	if err := to.UnmarshalText([]byte(text)); err != nil {
		t.Fatal(err)
	}
	return to
}
