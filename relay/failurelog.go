package relay

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// failureLog logs each event that is marked as failed, up to a limit per class and minute, and
// then their number. It also logs the first of a series of retries, as an early warning.
type failureLog struct {
	log *logger
	now func() time.Duration

	mu      sync.Mutex
	seen    map[failureKind]int           // in this minute
	refused map[failureKind]time.Duration // the time of the last retry
}

type failureKind struct{ destination, class string }

// failuresLogged is the number of failures that are logged individually, per destination,
// class and minute.
const failuresLogged = 20

// retryLogInterval is the minimum time without a retry after which the next one is logged
// again. It must exceed the delay between two attempts.
const retryLogInterval = 15 * time.Minute

func newFailureLog(l *logger, now func() time.Duration) *failureLog {
	return &failureLog{log: l, now: now, seen: map[failureKind]int{}, refused: map[failureKind]time.Duration{}}
}

// retrying logs that an event will be retried, once per series of a destination and class.
func (f *failureLog) retrying(d *destination, r *outrider.Record, class sink.Class, err error, attempts int) {
	k := failureKind{d.Name, string(class)}
	f.mu.Lock()
	last, logged := f.refused[k]
	if len(f.refused) >= maxLogIDs { // only possible with nonstandard classes
		clear(f.refused)
	}
	f.refused[k] = f.now()
	f.mu.Unlock()
	if longest := d.retryOf(r).Cap; logged && f.now()-last < max(retryLogInterval, longer(longest, longest)) {
		return
	}
	f.log.Warn("event delivery failed and will be retried; similar failures are not logged",
		"destination", d.Name, "event", r.ID, "row", r.Row, "type", r.Type, "key", r.Key,
		"class", class, "attempts", attempts, "error", errtext.Logged(errorText(err)), "hint", hint(err))
}

// failed logs that an event was marked as failed.
func (f *failureLog) failed(destination string, r *outrider.Record, o *store.Outcome) {
	k := failureKind{destination, o.Class}
	f.mu.Lock()
	f.seen[k]++
	n := f.seen[k]
	f.mu.Unlock()
	if n > failuresLogged {
		return
	}
	f.log.Warn("event marked FAILED; retry or skip it", "destination", destination, "event", r.ID, "row", r.Row,
		"type", r.Type, "key", r.Key, "class", o.Class, "attempts", o.Attempts, "error", errtext.Logged(o.Message))
}

// summarize logs the number of suppressed failures, and starts a new minute.
func (f *failureLog) summarize() {
	f.mu.Lock()
	seen := f.seen
	f.seen = map[failureKind]int{}
	f.mu.Unlock()
	all := make([]failureKind, 0, len(seen))
	for k := range seen {
		all = append(all, k)
	}
	slices.SortFunc(all, func(a, b failureKind) int {
		return cmp.Or(cmp.Compare(a.destination, b.destination), cmp.Compare(a.class, b.class))
	})
	for _, k := range all {
		if more := seen[k] - failuresLogged; more > 0 {
			f.log.Warn("additional events were marked FAILED and not logged individually", "destination", k.destination, "class", k.class, "events", more)
		}
	}
}

// run calls summarize every minute.
func (f *failureLog) run(ctx context.Context) {
	for ctx.Err() == nil {
		sleep(ctx, time.Minute)
		if ctx.Err() == nil {
			f.summarize()
		}
	}
}
