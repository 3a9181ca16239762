package relay

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/sink"
)

// destination is the state that the workers of one Destination share.
type destination struct {
	Destination
	relay           *Relay
	ordered         bool // sink.Capabilities.Order
	orderedInFlight bool // sink.Capabilities.OrderInFlight

	availability *availability
	budget       *budget
	deadLetters  *deadLetterPublisher
	causes       cause.Tracker
	rivals       rivals

	serving    atomic.Int64 // relays that serve it, including this one, but not its rivals
	claimed    atomic.Int64 // events
	publishing atomic.Int64 // sink calls that have not returned
	paused     atomic.Bool
}

func newDestination(r *Relay, cfg Destination) *destination {
	caps, n := cfg.Sink.Capabilities(), len(r.cfg.Destinations)
	d := &destination{Destination: cfg, relay: r, ordered: caps.Order, orderedInFlight: caps.Order && caps.OrderInFlight}
	d.availability = newAvailability(&cfg, &r.cfg, r.log)
	d.budget = newBudget(r.cfg.MaxRecordsInFlight/n, r.cfg.MaxBytesInFlight/n)
	d.deadLetters = &deadLetterPublisher{relay: r, dest: d}
	return d
}

// claimSize returns the share of the budget that one fetch requests.
func (d *destination) claimSize() share {
	cfg := &d.relay.cfg
	return share{
		records: min(cfg.MaxRecords, ceilDiv(d.budget.maxRecords, cfg.InFlightClaims)),
		bytes:   min(cfg.MaxBytes, ceilDiv(d.budget.maxBytes, cfg.InFlightClaims)),
	}
}

func (d *destination) eachWorker(f func(*worker)) {
	d.relay.workers.each(func(w *worker) {
		if w.dest == d {
			f(w)
		}
	})
}

func (d *destination) health() DestinationHealth {
	h := DestinationHealth{Name: d.Name, InFlight: int(d.claimed.Load()), Paused: d.paused.Load()}
	var atLimit, behind bool
	d.eachWorker(func(w *worker) {
		h.Leases++
		atLimit = atLimit || w.status.atLimit.Load()
		behind = behind || w.status.backlog.Load()
		h.Lanes += int(w.status.lanes.Load())
		if wait, ok := w.waits.current(d.relay.now()); ok {
			h.Waits = append(h.Waits, wait)
		}
	})
	d.availability.report(&h, d.relay.now())
	h.Failures = d.failureHealth(d.relay.now())
	paced := d.Limits.PerSecond > 0 && len(h.Failures) > 0 && strings.HasPrefix(h.Failures[0].Error, cause.RateLimit)
	if paced {
		h.Waits = []Wait{d.Limits.rateWait()} // the sink itself reports it, so a measurement cannot miss it
	}
	if wait, ok := d.hostWait(&h, paced, atLimit, behind); ok {
		h.Waits = append(h.Waits, wait)
	}
	return h
}

// reportEvent calls Hooks.Event.
func (d *destination) reportEvent(rec *outrider.Record, o EventOutcome) {
	if hook := d.relay.cfg.Hooks.Event; hook != nil {
		hook(d.Name, rec, o)
	}
}

// reportDelivered calls Hooks.Event for the deliveries among some results of a call, or among
// all of them if indexes is nil.
func (d *destination) reportDelivered(c *call, indexes []int) {
	hook := d.relay.cfg.Hooks.Event
	if hook == nil {
		return
	}
	now := time.Now()
	report := func(j int) {
		if c.results[j].Status != sink.Delivered {
			return
		}
		rec, o := c.record(j), EventOutcome{Outcome: Published}
		if !rec.CreatedAt.IsZero() {
			o.Latency = now.Sub(rec.WaitingSince())
		}
		hook(d.Name, rec, o)
	}
	if indexes == nil {
		for j := range c.msgs {
			report(j)
		}
	}
	for _, j := range indexes {
		report(j)
	}
}

// sinkFault reports that the sink violated its contract.
func (d *destination) sinkFault(what string) {
	if hook := d.relay.cfg.Hooks.Broken; hook != nil {
		hook(d.Name)
	}
	d.relay.log.rateLimited("broken "+d.Name+what, "sink violated the Sink interface contract",
		"destination", d.Name, "what", what)
}
