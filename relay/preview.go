package relay

import (
	"context"
	"slices"
	"sync"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/store"
)

const (
	// maxPreviewEvents limits one preview. More events are worth a claim by every destination.
	maxPreviewEvents = 256
	// rememberedEvents is the least number of recent events that a previewer remembers.
	rememberedEvents = 4 * maxPreviewEvents
)

// previewer checks for new events on behalf of all destinations that have a Destination.Select.
//
// Without it, each of them would read every event at once, and commit twice to record that it
// excludes the event. The previewer reads the new events once, and wakes only the destinations
// that select one. The others read a little later, and record many exclusions with one claim; see
// fetchSchedule.postpone.
//
// A preview decides only when a destination reads. Until then, the events are pending in the store,
// and an ordinary claim then applies the match. A crash, a handover or a wrong preview can
// therefore neither lose an event nor exclude one.
//
// Destination.Match is not previewed. That function can need the payload, and if it panics, only a
// started claim identifies the event.
type previewer struct {
	relay    *Relay
	source   store.StreamSession
	renewNow waker // see membership.renewNow

	mu sync.Mutex
	// recent and older map each previewed event to the number of the first renewal that began after
	// its preview. When recent is full, it replaces older.
	recent, older map[previewedEvent]int64
}

// previewedEvent includes the event ID, because a restore can give a row ID to another event.
type previewedEvent struct{ row, id string }

// newPreviewer returns nil if the store has no previews, or if no two destinations could share them.
func newPreviewer(r *Relay, sess store.Session, renewNow waker) *previewer {
	selective := 0
	for _, d := range r.dests {
		if d.hasSelect() {
			selective++
		}
	}
	source, ok := sess.(store.StreamSession)
	if !ok || selective < 2 {
		return nil
	}
	return &previewer{relay: r, source: source, renewNow: renewNow, recent: map[previewedEvent]int64{}}
}

// serves reports whether a destination learns of new events from p, which can be nil.
func (p *previewer) serves(d *destination) bool { return p != nil && d.hasSelect() }

// run previews the new events after each wake-up of the relay, until ctx ends.
func (p *previewer) run(ctx context.Context) {
	for ctx.Err() == nil {
		callCtx, cancel := context.WithTimeout(ctx, p.relay.cfg.LeaseTTL)
		preview, err := p.source.Preview(callCtx, maxPreviewEvents)
		cancel()
		if err != nil { // all destinations then claim, and report the error if it persists
			p.relay.log.Debug("cannot preview new events", "error", err)
			preview = store.Preview{}
		}
		p.remember(preview.Events)
		p.announce(preview)
		select {
		case <-p.relay.previewNow:
		case <-ctx.Done():
		}
	}
}

// announce wakes the workers that have something to send, and lets the others postpone their reads.
func (p *previewer) announce(preview store.Preview) {
	p.relay.workers.each(func(w *worker) {
		d := w.dest
		wanted := func(rec outrider.Record) bool {
			original := header.Original(&rec)
			return d.Select.Match(original) || d.rivals.selects(original)
		}
		switch {
		case !p.serves(d):
		case !preview.Complete || slices.ContainsFunc(preview.Events, wanted):
			w.mailbox.announceEvents()
		default:
			w.mailbox.announceUnselected(share{len(preview.Events), preview.Bytes})
		}
	})
}

// remember requests the renewal that must precede the exclusion of some events; see
// worker.awaitsRivals. It has usually ended when a claim has them, so that claim is sent without delay.
func (p *previewer) remember(events []outrider.Record) {
	if len(events) == 0 {
		return
	}
	renewal := p.relay.renewer.begun.Load() + 1
	p.renewNow.signal()
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.recent) >= rememberedEvents {
		p.older = p.recent
		p.recent = map[previewedEvent]int64{}
	}
	for i := range events {
		p.recent[previewedEvent{events[i].Row, events[i].ID}] = renewal
	}
}

// renewalAfter returns the number of the first renewal that began after an event was previewed. It
// returns false for an event that p does not remember, and if p is nil.
func (p *previewer) renewalAfter(rec *outrider.Record) (renewal int64, ok bool) {
	if p == nil {
		return 0, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	event := previewedEvent{rec.Row, rec.ID}
	renewal = max(p.recent[event], p.older[event])
	return renewal, renewal != 0
}
