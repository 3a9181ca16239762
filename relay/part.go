package relay

import (
	"time"

	"github.com/outrider-dev/outrider/sink"
)

// parts finds out whether what a destination turns away, because it cannot be
// reached, has no room or does not answer, speaks of all of it or of a part: a
// partition without a leader, a stream that is full. Nobody says which messages go
// there. But those that do are turned away again and again while others get through,
// and where it is all of the destination each message has the same chance.
type parts struct {
	last  time.Duration // when something was turned away
	first odds          // of messages that had not been turned away before
	again odds          // of those that had; turned: although others had got through since
	row   int           // how many in a row were turned away, and none got through
}

const (
	// sureOfPart is how many messages have to be turned away once more, behind
	// others that got through.
	sureOfPart = 3
	// rowOfAll is how many messages in a row have to be turned away, with none getting
	// through, for the rest to count as down too. They have become exceptions by then.
	completeOutageStreak = 100
)

// odds is how many messages got through and how many were turned away, of late.
type odds struct{ through, turned int }

func (o *odds) add(through, turned int) {
	o.through, o.turned = o.through+through, o.turned+turned
	for o.through+o.turned > 256 {
		o.through, o.turned = o.through/2, o.turned/2
	}
}

// note takes results, at a time; what was found is of no use any more when all has
// been well for as long as calm.
func (p *parts) note(t *tally, now, calm time.Duration) {
	turned := t.unreachable + t.throttled + t.unknown + t.partial
	if turned+t.held == 0 && p.last == 0 {
		return
	}
	if now-p.last > calm {
		*p = parts{}
	}
	if turned+t.held > 0 {
		p.last = now
	}
	p.first.add(t.delivered-t.recovered, turned-t.repeated)
	p.again.add(t.recovered, t.bypassed)
	p.row += turned - t.bypassed
	if t.delivered > 0 {
		p.row = 0
	}
}

// down reports whether only a part is down.
func (p *parts) down() bool { return p.again.turned >= sureOfPart && p.row < completeOutageStreak }

// full reports whether only a part has no room: messages that are tried again have
// hardly a chance, and new ones have.
func (p *parts) full() bool {
	f, a := p.first, p.again
	return p.down() && 4*a.through*(f.through+f.turned) < f.through*(a.through+a.turned)
}

// away is a message that was turned away, or had no answer.
type failureStreak struct {
	count     int
	delivered uint64 // delivered to the destination by then

	unanswered bool // the last attempt got no response
	bypassed   bool // neither did the one before, and other messages were delivered in between
	isolated   bool // other messages were delivered since its first failed attempt began
}

// hang is a message that was in a call that did not return.
type hang struct {
	failureStreak
	alone bool // nothing else was in such a call
}

// awayMost is how many of them a worker remembers. Others count as new.
const maxHistory = 20_000

// turnedAway reports whether a result speaks of a destination that cannot be
// reached or has no room.
func unavailable(r *sink.Result) bool {
	return r.Status != sink.Delivered && r.Status != sink.Reject &&
		(r.Class == sink.ClassUnreachable || r.Class == sink.ClassThrottled)
}

// noteAway counts in t what results say of messages that were turned away before,
// and remembers those that are now.
func (w *worker) noteAway(t *tally, c *call, fresh []int) {
	through := w.dest.brk.delivered.Load() + uint64(t.delivered)
	for _, j := range fresh {
		r, row := &c.results[j], c.claim.record(int(c.indexes[j])).Row
		a, before := w.turned[row]
		switch {
		case w.drain.canceled, w.dest.circuitOf(c.claim.record(int(c.indexes[j]))) != nil:
			continue
		case r.Status == sink.NotSent && r.Class == sink.ClassHeld:
			if before { // by the sink, until it knows what became of the last try
				a.count++
				w.turned[row] = a
			}
			continue
		case !unavailable(r) && r.Status != sink.Unknown && r.Status != sink.NotSent:
			if before && r.Status == sink.Delivered {
				t.recovered++
			}
			delete(w.turned, row)
			continue
		}
		if before {
			t.repeated++
			if through > a.delivered {
				t.bypassed++
			}
		} else if len(w.turned) >= maxHistory {
			clear(w.turned)
		}
		a = failureStreak{
			count: a.count + 1, delivered: through, unanswered: r.Status == sink.Unknown,
			bypassed: a.unanswered && through > a.delivered,
			isolated: a.isolated || through > c.deliveredBefore || before && through > a.delivered || c.claim.attempts(int(c.indexes[j])) > 0,
		}
		w.turned[row] = a
		if a.unanswered && a.isolated && !r.Part && len(w.turned) < w.dest.Breaker.Unknowns {
			t.isolated++
		}
	}
}

// later is when a message that was turned away is tried again, at no cost.
func (w *worker) later(k *activeClaim, i int, r *sink.Result) time.Duration {
	base := w.dest.retryOf(k.record(i)).Base
	if own := w.dest.circuitOf(k.record(i)); own != nil {
		l := own.of(k.record(i).Row)
		rest := own.rests()
		if l.alone || rest == 0 {
			rest = max(rest, jitter(doubled(base, max(base, own.Breaker.Cap), l.times-1)))
		}
		return max(r.RetryAfter, rest)
	}
	return jitter(max(r.RetryAfter, doubled(base, max(base, w.dest.Breaker.Cap), w.turned[k.record(i).Row].count-1)))
}
