package daemon

import (
	"context"
	"database/sql"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/ctxtime"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/relay"
)

// heartbeat writes events into an outbox and records their delivery, which tests
// the whole path even when the application writes nothing.
type heartbeat struct {
	event     outrider.Event
	every     time.Duration
	delivered *prometheus.GaugeVec
	interval  prometheus.Gauge
}

func newHeartbeat(source string, every time.Duration) *heartbeat {
	labels := prometheus.Labels{"source": source}
	h := &heartbeat{
		// Unordered, so that a failed heartbeat does not block the next one.
		event: outrider.Event{AggregateType: "outrider", AggregateID: source, Type: drivers.HeartbeatType, Unordered: true, Payload: []byte("{}")},
		every: every,
		delivered: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "outrider_canary_last_timestamp_seconds", ConstLabels: labels,
			Help: "Time at which this relay last delivered a heartbeat event, or 0 if it has not. Use the maximum of all relays."}, []string{"destination"}),
		interval: prometheus.NewGauge(prometheus.GaugeOpts{Name: "outrider_canary_interval_seconds", ConstLabels: labels,
			Help: "Configured interval between heartbeat events."}),
	}
	h.interval.Set(every.Seconds())
	return h
}

// observe makes a relay report the heartbeats that it delivers.
func (h *heartbeat) observe(c *relay.Config) {
	for _, d := range c.Destinations {
		if d.Select.Match(&outrider.Record{Event: h.event}) {
			h.delivered.WithLabelValues(d.Name)
		}
	}
	next := c.Hooks.Event
	c.Hooks.Event = func(destination string, rec *outrider.Record, o relay.EventOutcome) {
		if o.Outcome == relay.Published && rec.Type == drivers.HeartbeatType {
			h.delivered.WithLabelValues(destination).SetToCurrentTime()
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
