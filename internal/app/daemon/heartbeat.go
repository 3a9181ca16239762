package daemon

import (
	"context"
	"database/sql"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/relay"
)

// heartbeat writes events into an outbox and records their delivery, which tests
// the whole path even when the application writes nothing.
type heartbeat struct {
	event outrider.Event
	every time.Duration
	// delivered has the time of the last delivery in Unix nanoseconds, or 0, for each destination that
	// selects heartbeats. Only observe changes the map.
	delivered map[string]*atomic.Int64

	last, interval *driverkit.Metric
}

func newHeartbeat(source string, every time.Duration) *heartbeat {
	metric := sharedLabels{"source": source}.metric
	return &heartbeat{
		// Unordered, so that a failed heartbeat does not block the next one.
		event:     outrider.Event{AggregateType: "outrider", AggregateID: source, Type: drivers.HeartbeatType, Unordered: true, Payload: []byte("{}")},
		every:     every,
		delivered: map[string]*atomic.Int64{},
		last:      metric("canary_last_timestamp_seconds", "Time at which this relay last delivered a heartbeat event, or 0 if it has not. Use the maximum of all relays.", "destination"),
		interval:  metric("canary_interval_seconds", "Configured interval between heartbeat events."),
	}
}

// Describe implements driverkit.Collector.
func (h *heartbeat) Describe() []*driverkit.Metric { return []*driverkit.Metric{h.last, h.interval} }

// Collect implements driverkit.Collector.
func (h *heartbeat) Collect(report driverkit.Report) {
	report(h.interval, h.every.Seconds())
	for destination, at := range h.delivered {
		report(h.last, float64(at.Load())/1e9, destination)
	}
}

// observe makes a relay report the heartbeats that it delivers.
func (h *heartbeat) observe(c *relay.Config) {
	for _, d := range c.Destinations {
		if d.Select.Match(&outrider.Record{Event: h.event}) {
			h.delivered[d.Name] = new(atomic.Int64)
		}
	}
	next := c.Hooks.Event
	c.Hooks.Event = func(destination string, rec *outrider.Record, o relay.EventOutcome) {
		if o.Outcome == relay.Published && rec.Type == drivers.HeartbeatType && h.delivered[destination] != nil {
			h.delivered[destination].Store(time.Now().UnixNano())
		}
		next(destination, rec, o)
	}
}

// run writes heartbeats until ctx ends.
func (h *heartbeat) run(ctx context.Context, db *sql.DB, dialect outrider.Dialect, log *slog.Logger) {
	warn := rate.Sometimes{Interval: 10 * time.Minute}
	for running := true; running; running = ctxtime.Sleep(ctx, h.every) {
		if err := h.write(ctx, db, dialect); err != nil && ctx.Err() == nil {
			warn.Do(func() { log.Warn("cannot write the heartbeat event", "error", err, "hint", outrider.Hint(err)) })
		}
	}
}

func (h *heartbeat) write(ctx context.Context, db *sql.DB, dialect outrider.Dialect) error {
	ctx, cancel := context.WithTimeout(ctx, monitorTimeout)
	defer cancel()
	outbox, err := outrider.New(outrider.Config{Dialect: dialect})
	if err != nil {
		return err
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := outbox.Add(ctx, tx, h.event); err != nil {
		return err
	}
	return tx.Commit()
}
