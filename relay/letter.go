package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/redact"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// DeadLetters is where a copy goes of each event that is given up. It has been delivered
// before the event is FAILED; until it can be, the event waits and is tried again itself, and
// its key with it.
//
// Two are FAILED without one: an event whose copy is refused for good, whose error says so then,
// and one that the processes died with or that the sink does not return from, since its copy
// might do the same.
//
// The copy has the event's id, and more headers: sink.DeadLetterPrefix with destination,
// class, error and attempts.
type DeadLetters struct {
	// Sink carries them. Needed; one of its own, as a destination may drop the copy of an
	// event that it has seen. It stays the caller's.
	Sink sink.Sink

	// To makes the place, as Destination.To does.
	To func(*outrider.Record) (string, error)
}

// A commit waits for its dead letters, and all that is in hand waits for the commit: so they
// have letterTimeout together, and then there are none for letterShare times as long as they
// took. letterRest is how long none is sent to a place that is away.
const (
	letterTimeout = 5 * time.Second
	letterShare   = 9
	letterRest    = 15 * time.Second
)

// letters is what a destination's workers know of its dead letters.
type letters struct {
	mu    sync.Mutex
	calls int                      // under way: those that hang stay
	pause time.Duration            // until then there are none
	rests map[string]time.Duration // until then there are none to a place
}

// restsAt reports whether none is sent to a place now.
func (l *letters) restsAt(place string, now time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.calls >= maxHungStreak || now < l.pause || now < l.rests[place]
}

// rest notes that a place cannot be sent letters.
func (l *letters) rest(place string, until time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rests == nil || len(l.rests) >= 1000 {
		l.rests = map[string]time.Duration{}
	}
	l.rests[place] = until
}

// letter is the copy of an event that is about to be FAILED.
type letter struct {
	sink.Message
	outcome *store.Outcome
	result  sink.Result
}

var (
	errLetterRests = errors.New("dead-letter publishing is paused after a recent failure or timeout")
	errLetterLate  = errors.New("the dead-letter sink timed out")
)

// hasLetter reports whether a copy of an event goes out before it has this outcome.
func (d *destination) needsDeadLetter(o *store.Outcome) bool {
	return d.DeadLetters != nil && o.State == store.Failed && o.Class != string(sink.ClassWorkerDied) && o.Message != errAlwaysHangs.Error()
}

// sendLetters delivers the copies of what a commit is going to give up, and changes what
// becomes of those that were not.
func (w *worker) sendLetters(settle []store.Settlement) {
	all := w.lettersOf(settle)
	if len(all) == 0 {
		return
	}
	began := w.relay.now()
	ctx, cancel := context.WithTimeout(w.sendCtx, letterTimeout)
	defer cancel()
	go w.relay.renewer.cancelAtExpiry(ctx, cancel)
	for rest := all; len(rest) > 0; {
		n := w.letterRun(rest)
		w.post(ctx, rest[:n])
		rest = rest[n:]
	}
	var pause time.Duration
	if took := w.relay.now() - began; took > w.dest.SlowAfter {
		pause = letterShare * took
		w.dest.letters.mu.Lock()
		w.dest.letters.pause = w.relay.now() + pause
		w.dest.letters.mu.Unlock()
	}
	for _, l := range all {
		delivered := l.result.Status == sink.Delivered
		if f := w.relay.cfg.Hooks.Letter; f != nil {
			f(w.dest.Name, delivered)
		}
		if !delivered {
			w.undelivered(l, pause)
		}
		l.outcome.Free = l.outcome.State == store.Failed && w.dest.Order == Skip
	}
}

// lettersOf makes the copies. The outcomes that they may change are the commit's own from
// then on: the worker still looks at its.
func (w *worker) lettersOf(settle []store.Settlement) (all []*letter) {
	for i := range settle {
		s, mine := &settle[i], false
		for j := range s.Outcomes {
			o := &s.Outcomes[j]
			if !w.dest.needsDeadLetter(o) {
				continue
			}
			if !mine {
				s.Outcomes, mine = slices.Clone(s.Outcomes), true
				o = &s.Outcomes[j]
			}
			rec := s.Claim.Records[j]
			rec.Headers = maps.Clone(rec.Headers)
			if rec.Headers == nil {
				rec.Headers = map[string]string{}
			}
			for name, value := range map[string]string{"destination": w.dest.Name, "class": o.Class, "error": o.Message, "attempts": strconv.Itoa(o.Attempts)} {
				rec.Headers[sink.DeadLetterPrefix+name] = strings.TrimSpace(strings.Map(printable, value))
			}
			l := &letter{Message: sink.Message{Record: &rec, Redelivery: s.Claim.Redelivery}, outcome: o}
			if f := w.dest.DeadLetters.To; f != nil {
				var err error
				if l.To, err = f(&s.Claim.Records[j]); err != nil {
					l.result = sink.Result{Status: sink.Reject, Err: err}
				}
			}
			all = append(all, l)
		}
	}
	return all
}

// printable has a space for what no header can have everywhere, such as the end of a line.
func printable(r rune) rune {
	if unicode.IsControl(r) {
		return ' '
	}
	return r
}

// letterRun is how many letters go together: as many as there are, but one of a key where
// the sink keeps no order.
func (w *worker) letterRun(all []*letter) int {
	if w.dest.DeadLetters.Sink.Capabilities().Order {
		return len(all)
	}
	keys := map[string]bool{}
	for i, l := range all {
		if keys[l.Key] {
			return i
		}
		keys[l.Key] = l.Key != ""
	}
	return len(all)
}

// post makes one call with letters and notes what became of them.
func (w *worker) post(ctx context.Context, all []*letter) {
	d, places := w.dest, map[string]bool{} // whether one answers to letters
	var send []*letter
	for _, l := range all {
		switch {
		case l.result.Status == sink.Reject: // it has no place
		case !w.relay.renewer.valid():
			l.result = sink.LeaseExpired()
		case ctx.Err() != nil, d.letters.restsAt(l.To, w.relay.now()):
			l.result = sink.Result{Status: sink.NotSent, Err: errLetterRests}
		default:
			send, places[l.To] = append(send, l), false
		}
	}
	if len(send) == 0 {
		return
	}
	for i, r := range w.publishLetters(ctx, send) {
		if r.Status == sink.Unknown && r.Err == nil {
			r.Err = errLetterLate
		}
		send[i].result = r
		places[send[i].To] = places[send[i].To] || r.Status == sink.Delivered || r.Status == sink.Reject || r.Class == sink.ClassRefused
	}
	for place, answers := range places {
		if !answers && w.sendCtx.Err() == nil && w.relay.renewer.valid() {
			d.letters.rest(place, w.relay.now()+letterRest)
		}
	}
}

// publishLetters calls the sink, and waits no longer than it may take.
func (w *worker) publishLetters(ctx context.Context, send []*letter) []sink.Result {
	l := &w.dest.letters
	b := sink.Batch{LeaseValid: w.relay.renewer.valid}
	for _, x := range send {
		b.Messages = append(b.Messages, x.Message)
	}
	var mu sync.Mutex
	results := make([]sink.Result, len(send)) // a sink may report when nobody listens any more
	b.Report = func(i int, r sink.Result) {
		mu.Lock()
		defer mu.Unlock()
		results[i] = r
	}
	count := func(n int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.calls += n
	}
	returned := make(chan struct{})
	count(1)
	go func() {
		defer close(returned)
		defer count(-1)
		w.dest.DeadLetters.Sink.Publish(ctx, b)
	}()
	late := time.NewTimer(letterTimeout + w.relay.cfg.SettleTimeout)
	defer late.Stop()
	select {
	case <-returned:
	case <-late.C:
	}
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(results)
}

// undelivered decides what becomes of an event without its letter. Where its letter was among
// those that took long, it comes back when the pause is over and others have had their turn:
// one that hangs each time would take it from them.
func (w *worker) undelivered(l *letter, pause time.Duration) {
	o, r := l.outcome, l.result
	w.relay.log.rateLimited("letter "+w.dest.Name+l.To+string(r.Class), "cannot deliver a dead-letter message",
		"destination", w.dest.Name, "to", redact.URL(l.To), "event", l.ID, "class", r.Class, "error", errorText(r.Err), "hint", hint(r.Err))
	why := sanitize(fmt.Sprintf(" (dead letter not delivered: %s)", cmp.Or(errorText(r.Err), string(r.Class), r.Status.String())), store.MaxMessage/2)
	o.Message = sanitize(o.Message, store.MaxMessage-len(why)) + why
	if r.Status == sink.Reject {
		return
	}
	o.Attempts++ // so that the pauses grow where nothing else was tried
	p := w.dest.retryOf(l.Record)
	if !errors.Is(r.Err, errLetterRests) {
		r.RetryAfter = max(r.RetryAfter, pause)
	}
	o.State, o.Due = store.Waiting, p.after(o.Attempts-p.Immediate, r.RetryAfter)
}
