package relay

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/sink"
)

const (
	causeCheckInterval = 5 * time.Second
	// causeLogAge keeps a brief throttle out of the log.
	causeLogAge = 2 * time.Second
)

// recordedClass returns the class that operators see. An outage remains the cause while the sink
// holds a message back because of it.
func recordedClass(r *sink.Result) sink.Class {
	if r.Class == sink.ClassHeld && r.Part {
		return sink.ClassUnreachable
	}
	return r.Class
}

// trackFailure records an error after which a row will be sent again.
func (d *destination) trackFailure(f cause.Failure, class sink.Class, err error) {
	if err == nil || class == sink.ClassHeld || class == sink.ClassStopped { // not a fault of the destination
		if !f.InMemory {
			d.causes.Finish(f.Row)
		}
		return
	}
	f.Class, f.Message, f.Hint = string(class), errorText(err), hint(err)
	d.causes.Fail(f, d.relay.now())
}

// outageError returns the error to store with an event that is deferred without being sent.
func (d *destination) outageError() (sink.Class, error) {
	class, summary, ok := d.causes.Latest()
	if !ok {
		return sink.ClassUnreachable, errDeferred
	}
	if sink.Class(class) != sink.ClassThrottled {
		class = string(sink.ClassUnreachable) // other classes would describe this event as rejected
	}
	return sink.Class(class), deferredBecause(summary)
}

// deferredBecause omits the response body, which belongs to another event.
func deferredBecause(message string) error {
	return fmt.Errorf("%w%s%s", errDeferred, cause.LastError, cause.Summary(message))
}

func (d *destination) failureHealth(now time.Duration) (failures []FailureHealth) {
	for _, s := range d.causes.Series(now) {
		failures = append(failures, FailureHealth{ID: s.ID, Class: s.Class, Error: s.Error, Hint: s.Hint,
			Events: s.Rows, InMemory: s.InMemory, Unsent: s.Unsent, Rows: s.Examples, Age: now - s.First, Last: now - s.Last})
	}
	return failures
}

// logCauses logs each destination's most common error that uses no attempts, at most once a
// minute. The breaker logs its own outages, and failureLog the errors that use attempts.
func (r *Relay) logCauses(ctx context.Context) {
	logged := map[string]time.Duration{}
	for ctx.Err() == nil {
		sleep(ctx, causeCheckInterval)
		now := r.now()
		for _, d := range r.dests {
			if d.availability.breaker.isOpen() {
				logged[d.Name] = now // the errors of this outage must not be logged just after it ends
			}
			at, known := logged[d.Name]
			if !d.causes.Active() || known && now-at < repeatAfter {
				continue
			}
			series := d.causes.Series(now)
			i := slices.IndexFunc(series, func(s cause.Series) bool { return !s.Counted && s.Last >= at && now-s.First >= causeLogAge })
			if i < 0 {
				continue
			}
			s := series[i]
			logged[d.Name] = now
			message := "delivery keeps failing; events wait without using retry attempts"
			if strings.HasPrefix(s.Error, cause.RateLimit) {
				message = "events wait for max_per_second without using retry attempts"
			}
			r.log.Warn(message, "destination", d.Name,
				"class", s.Class, "error", errtext.Logged(s.Error), errtext.Unreachable(s.Error), "events", s.Rows, "since", r.made.Add(s.First).UTC().Format(time.RFC3339), "hint", s.Hint)
		}
	}
}

func (b *breaker) isOpen() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state == CircuitOpen
}
