package storetest

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// instant is a retention period that passes immediately.
const instant = time.Microsecond

var (
	allFinished = store.SegmentParams{Periods: store.Periods{Published: instant, Discarded: instant}}
	allPayloads = store.SegmentParams{Periods: allFinished.Periods, Payloads: true}
)

func noRecord(context.Context, outrider.Execer) error { return nil }

// retention drives a store.SQLStore.
type retention struct {
	store.SQLStore
	b *bench
}

func (b *bench) retention() retention {
	r, ok := b.Store.(store.SQLStore)
	if !ok {
		b.t.Skip("not a Retainer")
	}
	return retention{r, b}
}

// listing is the result of a complete pass.
type listing struct {
	segments []store.Segment
	events   map[string]store.Retained // by event ID
	needed   int64
}

// list makes a pass and reads every segment.
func (r retention) list(p store.SegmentParams) listing {
	t := r.b.t
	t.Helper()
	out := listing{events: map[string]store.Retained{}}
	for {
		page, err := r.Segments(r.b.ctx, p)
		if err != nil {
			t.Fatalf("segments: %v", err)
		}
		out.segments, out.needed = append(out.segments, page.Segments...), out.needed+page.Needed
		if p.After = page.Next; p.After == "" {
			break
		}
	}
	for _, s := range out.segments {
		before := len(out.events)
		err := r.ReadSegment(r.b.ctx, s, func(e store.Retained) error {
			out.events[e.Record.ID] = e
			return nil
		})
		if n := len(out.events) - before; err != nil || int64(n) != s.Events {
			t.Fatalf("read %d new events from a segment of %d: %v", n, s.Events, err)
		}
	}
	return out
}

// expect waits until a pass lists the events, and fails if it lists any other.
func (r retention) expect(p store.SegmentParams, want ...outrider.Event) (got listing) {
	r.b.t.Helper()
	wanted := idsOf(want)
	r.b.until("the events expire", func() bool {
		got = r.list(p)
		for id, e := range got.events {
			if !slices.Contains(wanted, id) {
				r.b.t.Fatalf("event %s of key %q is listed as %v with %+v", id, e.Record.Key, e.States, p)
			}
		}
		return len(got.events) == len(want)
	})
	return got
}

// remove drops exactly the given events, or erases their payloads.
func (r retention) remove(p store.SegmentParams, want ...outrider.Event) listing {
	r.b.t.Helper()
	change := r.Drop
	if p.Payloads {
		change = r.ErasePayloads
	}
	got := r.expect(p, want...)
	for _, s := range got.segments {
		if err := change(r.b.ctx, s, noRecord); err != nil {
			r.b.t.Fatalf("remove a segment: %v", err)
		}
	}
	r.expect(p)
	return got
}

// wantStored checks whether the store knows the events.
func (b *bench) wantStored(want bool, events ...outrider.Event) {
	b.t.Helper()
	for _, e := range events {
		d, err := b.inspector().Show(b.ctx, e.ID)
		if err != nil || (len(d) > 0) != want || want && d[0].Gone {
			b.t.Errorf("show %s: %+v, %v; want stored: %v", e.ID, d, err, want)
		}
	}
}

// publishNew enqueues and delivers events.
func (m *member) publishNew(events ...outrider.Event) []outrider.Event {
	m.t.Helper()
	m.b.put(events...)
	m.drain(len(events), nil)
	return events
}

// discard skips a FAILED event.
func (m *member) discard(e outrider.Event) {
	m.t.Helper()
	b, target := m.b, store.Target{ID: e.ID, Destination: m.lease.Destination}
	b.operate("skip", func() (int, error) { return b.operator().Skip(b.ctx, target) }, 1)
	b.ledger.GivenUp(target.Destination, e.ID)
}

func (b *bench) needFanOut() {
	if !b.caps.FanOut {
		b.t.Skip("no FanOut")
	}
}
