package relay

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// failures says which events were given up: each of them, as long as they are
// not too many of one class in a minute, and then how many there were. And it
// says when events begin to be refused for a reason that may pass, long before
// they are given up.
type failureLog struct {
	log *logger
	now func() time.Duration

	mu      sync.Mutex
	seen    map[failure]int           // in this minute
	refused map[failure]time.Duration // when last, of the reasons that were told
}

type failure struct{ destination, class string }

// failuresShown is how many of a destination's class are told one by one in a
// minute.
const failuresShown = 20

// refusalOver is how long after the last refusal for a reason the next one is
// news again, at least: longer than what lies between two tries of an event.
const refusalOver = 15 * time.Minute

func newFailureLog(l *logger, now func() time.Duration) *failureLog {
	return &failureLog{log: l, now: now, seen: map[failure]int{}, refused: map[failure]time.Duration{}}
}

// refusal says that an event was refused and is tried again; of a destination and
// class once, until it has not happened for a while.
func (f *failureLog) retrying(d *destination, r *outrider.Record, class sink.Class, err error, attempts int) {
	k := failure{d.Name, string(class)}
	f.mu.Lock()
	last, told := f.refused[k]
	if len(f.refused) >= maxSayings { // only a sink with classes of its own gets there
		clear(f.refused)
	}
	f.refused[k] = f.now()
	f.mu.Unlock()
	if longest := d.retryOf(r).Cap; told && f.now()-last < max(refusalOver, longer(longest, longest)) {
		return
	}
	f.log.Warn("event delivery failed and will be retried; similar failures are not logged",
		"destination", d.Name, "event", r.ID, "row", r.Row, "type", r.Type, "key", r.Key,
		"class", class, "attempts", attempts, "error", errorText(err), "hint", hint(err))
}

// note says that an event was given up.
func (f *failureLog) failed(destination string, r *outrider.Record, o *store.Outcome) {
	k := failure{destination, o.Class}
	f.mu.Lock()
	f.seen[k]++
	n := f.seen[k]
	f.mu.Unlock()
	if n > failuresShown {
		return
	}
	f.log.Warn("event marked FAILED; retry or skip it", "destination", destination, "event", r.ID, "row", r.Row,
		"type", r.Type, "key", r.Key, "class", o.Class, "attempts", o.Attempts, "error", o.Message)
}

// sum says how many were left out, and begins a new minute.
func (f *failureLog) sum() {
	f.mu.Lock()
	seen := f.seen
	f.seen = map[failure]int{}
	f.mu.Unlock()
	all := make([]failure, 0, len(seen))
	for k := range seen {
		all = append(all, k)
	}
	slices.SortFunc(all, func(a, b failure) int {
		return cmp.Or(cmp.Compare(a.destination, b.destination), cmp.Compare(a.class, b.class))
	})
	for _, k := range all {
		if more := seen[k] - failuresShown; more > 0 {
			f.log.Warn("additional events were marked FAILED and not logged individually", "destination", k.destination, "class", k.class, "events", more)
		}
	}
}

// run sums up every minute.
func (f *failureLog) run(ctx context.Context) {
	for ctx.Err() == nil {
		sleep(ctx, time.Minute)
		if ctx.Err() == nil {
			f.sum()
		}
	}
}
