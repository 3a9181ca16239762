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
	"sync/atomic"
	"time"
	"unicode"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// DeadLetters receives a copy of each event that is marked as failed. The copy is delivered
// before the event becomes FAILED. Until that succeeds, the event and its key wait, and the
// event itself is retried.
//
// An event becomes FAILED without a copy in two cases: if the copy is rejected, which the
// event's error then reports; and if the event crashed the relay or made the sink hang,
// because the copy might do the same.
//
// The copy has the event's ID and additional headers: sink.DeadLetterPrefix followed by
// destination, class, error and attempts.
type DeadLetters struct {
	// Sink delivers the copies. Required. Use a separate sink, because a destination may
	// drop the copy of an event that it has seen. The caller closes it.
	Sink sink.Sink

	// To returns the target, like Destination.To.
	To func(*outrider.Record) (string, error)
}

// Dead-letter messages delay the commit for all claimed events, so their time is limited.
const (
	deadLetterTimeout     = 5 * time.Second  // for all messages of a commit
	deadLetterPauseFactor = 9                // slow publishing pauses for this multiple of its duration
	deadLetterTargetPause = 15 * time.Second // after a target was unavailable
)

var (
	errDeadLettersPaused = errors.New("dead-letter publishing is paused after a recent failure or timeout")
	errDeadLetterTimeout = errors.New("the dead-letter sink timed out")
)

// needsDeadLetter reports whether a copy of the event must be delivered before this outcome is committed.
func (d *destination) needsDeadLetter(o *store.Outcome) bool {
	return d.DeadLetters != nil && o.State == store.Failed && o.Class != string(sink.ClassWorkerDied) && o.Message != errAlwaysHangs.Error()
}

// deadLetterPublisher publishes the dead-letter messages of one destination. It is safe for
// concurrent use.
type deadLetterPublisher struct {
	relay *Relay
	dest  *destination
	calls atomic.Int64 // that have not returned

	mu            sync.Mutex
	pausedUntil   time.Duration
	pausedTargets map[string]time.Duration // until when
}

// deadLetter is the copy of an event that is about to become FAILED.
type deadLetter struct {
	sink.Message
	outcome *store.Outcome
	result  sink.Result
}

// publish delivers the copies for the failed events of a commit. It changes the outcome of
// each event whose copy was not delivered.
func (p *deadLetterPublisher) publish(sendCtx context.Context, settlements []store.Settlement) {
	all := p.build(settlements)
	if len(all) == 0 {
		return
	}
	began := p.relay.now()
	ctx, cancel := context.WithTimeout(sendCtx, ctxtime.Limit(deadLetterTimeout))
	defer cancel()
	go p.relay.renewer.cancelAtExpiry(ctx, cancel)
	for rest := all; len(rest) > 0; {
		n := p.batchSize(rest)
		for target, responded := range p.publishBatch(ctx, rest[:n]) {
			if !responded && sendCtx.Err() == nil && p.relay.renewer.valid() {
				p.pauseTarget(target, p.relay.now()+deadLetterTargetPause)
			}
		}
		rest = rest[n:]
	}
	var pause time.Duration
	if took := p.relay.now() - began; took > p.dest.SlowAfter {
		pause = deadLetterPauseFactor * took
		p.mu.Lock()
		p.pausedUntil = p.relay.now() + pause
		p.mu.Unlock()
	}
	for _, m := range all {
		delivered := m.result.Status == sink.Delivered
		if hook := p.relay.cfg.Hooks.Letter; hook != nil {
			hook(p.dest.Name, delivered)
		}
		if !delivered {
			p.recordFailure(m, pause)
		}
		m.outcome.Free = m.outcome.State == store.Failed && p.dest.Order == Skip
	}
}

// build creates the copies. It clones the outcomes that publish may change, because the
// worker still reads the originals.
func (p *deadLetterPublisher) build(settlements []store.Settlement) (all []*deadLetter) {
	for i := range settlements {
		s, cloned := &settlements[i], false
		for j := range s.Outcomes {
			if !p.dest.needsDeadLetter(&s.Outcomes[j]) {
				continue
			}
			if !cloned {
				s.Outcomes, cloned = slices.Clone(s.Outcomes), true
			}
			all = append(all, p.newMessage(s.Claim, j, &s.Outcomes[j]))
		}
	}
	return all
}

func (p *deadLetterPublisher) newMessage(c *store.Claim, i int, o *store.Outcome) *deadLetter {
	original := header.Original(&c.Records[i])
	rec := *original
	rec.Headers = maps.Clone(rec.Headers)
	if rec.Headers == nil {
		rec.Headers = map[string]string{}
	}
	for name, value := range map[string]string{"destination": p.dest.Name, "class": o.Class, "error": o.Message, "attempts": strconv.Itoa(o.Attempts)} {
		rec.Headers[sink.DeadLetterPrefix+name] = strings.TrimSpace(strings.Map(printable, value))
	}
	m := &deadLetter{Message: sink.Message{Record: &rec, Redelivery: c.Redelivery}, outcome: o}
	if to := p.dest.DeadLetters.To; to != nil {
		var err error
		if m.To, err = to(original); err != nil {
			m.result = sink.Result{Status: sink.Reject, Err: err}
		}
	}
	return m
}

// printable replaces control characters, which some protocols forbid in headers, with a space.
func printable(r rune) rune {
	if unicode.IsControl(r) {
		return ' '
	}
	return r
}

// batchSize returns how many messages the next call takes. A sink that does not keep order
// gets one message per key.
func (p *deadLetterPublisher) batchSize(all []*deadLetter) int {
	if p.dest.DeadLetters.Sink.Capabilities().Order {
		return len(all)
	}
	keys := map[string]bool{}
	for i, m := range all {
		if keys[m.Key] {
			return i
		}
		keys[m.Key] = m.Key != ""
	}
	return len(all)
}

// publishBatch sets the result of each message. It returns, for each target that it sent to,
// whether that target responded.
func (p *deadLetterPublisher) publishBatch(ctx context.Context, batch []*deadLetter) map[string]bool {
	var send []*deadLetter
	for _, m := range batch {
		switch {
		case m.result.Status == sink.Reject: // it has no target
		case !p.relay.renewer.valid():
			m.result = sink.LeaseExpired()
		case ctx.Err() != nil, p.isPaused(m.To, p.relay.now()):
			m.result = sink.Result{Status: sink.NotSent, Err: errDeadLettersPaused}
		default:
			send = append(send, m)
		}
	}
	if len(send) == 0 {
		return nil
	}
	responded := map[string]bool{}
	for i, r := range p.callSink(ctx, send) {
		if r.Status == sink.Unknown && r.Err == nil {
			r.Err = errDeadLetterTimeout
		}
		m := send[i]
		m.result = r
		responded[m.To] = responded[m.To] || r.Status == sink.Delivered || r.Status == sink.Reject || r.Class == sink.ClassRefused
	}
	return responded
}

// callSink returns in bounded time, even if the sink ignores ctx.
func (p *deadLetterPublisher) callSink(ctx context.Context, send []*deadLetter) []sink.Result {
	b := sink.Batch{LeaseValid: p.relay.renewer.valid}
	for _, m := range send {
		b.Messages = append(b.Messages, m.Message)
	}
	var mu sync.Mutex // the sink may report after the timeout
	results := make([]sink.Result, len(send))
	b.Report = func(i int, r sink.Result) {
		mu.Lock()
		defer mu.Unlock()
		results[i] = r
	}
	p.calls.Add(1)
	within(deadLetterTimeout+p.relay.cfg.SettleTimeout, func() {
		defer p.calls.Add(-1)
		p.dest.DeadLetters.Sink.Publish(ctx, b)
	})
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(results)
}

func (p *deadLetterPublisher) isPaused(target string, now time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.calls.Load() >= maxHungStreak || now < p.pausedUntil || now < p.pausedTargets[target]
}

func (p *deadLetterPublisher) pauseTarget(target string, until time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pausedTargets == nil || len(p.pausedTargets) >= 1000 {
		p.pausedTargets = map[string]time.Duration{}
	}
	p.pausedTargets[target] = until
}

// recordFailure changes the outcome of an event whose copy was not delivered. If that copy
// contributed to a pause, the event waits until after the pause. A copy that always hangs
// would otherwise take the turn of all others.
func (p *deadLetterPublisher) recordFailure(m *deadLetter, pause time.Duration) {
	o, r := m.outcome, m.result
	p.relay.log.rateLimited("letter "+p.dest.Name+m.To+string(r.Class), "cannot deliver a dead-letter message",
		"destination", p.dest.Name, "to", redact.URL(m.To), "event", m.ID, "class", r.Class, "error", errtext.Logged(errorText(r.Err)), "hint", hint(r.Err))
	suffix := sanitize(fmt.Sprintf(" (dead letter not delivered: %s)", cmp.Or(errorText(r.Err), string(r.Class), r.Status.String())), store.MaxMessage/2)
	o.Message = sanitize(o.Message, store.MaxMessage-len(suffix)) + suffix
	if r.Status == sink.Reject {
		return
	}
	o.Attempts++ // so that the delay grows even if the event itself was never sent
	policy := p.dest.retryOf(m.Record)
	if !errors.Is(r.Err, errDeadLettersPaused) {
		r.RetryAfter = max(r.RetryAfter, pause)
	}
	o.State, o.Due = store.Waiting, policy.after(o.Attempts-policy.Immediate, r.RetryAfter, p.relay.cfg.random)
}
