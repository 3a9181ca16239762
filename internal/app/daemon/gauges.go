package daemon

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/store"
)

// databaseGauges show what a database says of itself. It is asked at a cadence
// of its own, as background work: a scrape never asks, and a slow
// answer holds up no event.
//
// The values are omitted once the next collection is overdue; see overdue.
type databaseGauges struct {
	open      func(context.Context) (figures, error)
	inspector figures // nil: not open
	every     time.Duration
	log       *slog.Logger
	source    sharedLabels
	types     []string // of events that have a name in event_type

	oldestPending, oldestBlocked, oldestFailed        *driverkit.Metric
	pending, publishing, waiting, scheduled, failed   *driverkit.Metric
	blockedKeys, isEstimate, errorsTotal, lastSuccess *driverkit.Metric
	oldestTransaction, stuck, expired                 *driverkit.Metric
	tableBytes, deadTuples, partitions, lastPartition *driverkit.Metric

	// collected passes each status to serviceGauges, unless they are behind.
	collected chan store.Status

	mu     sync.Mutex
	status store.Status
	at     time.Time     // when it was asked; zero: never
	pause  time.Duration // between that collection and the next
	errors int
	warned time.Time // when an error was last logged as a warning
}

// figures is what is asked for them.
type figures interface {
	Status(ctx context.Context) (store.Status, error)
	Close() error
}

func newDatabaseGauges(source string, open func(context.Context) (figures, error), m config.Metrics, log *slog.Logger) *databaseGauges {
	g := &databaseGauges{
		open: open, every: m.DatabaseEvery, log: log, collected: make(chan store.Status, 1),
		source: sharedLabels{"source": source},
	}
	for _, t := range m.EventTypes {
		if t != driverkit.OtherType && !slices.Contains(g.types, t) {
			g.types = append(g.types, t)
		}
	}
	of := g.source.metric
	const by = "destination"
	g.oldestPending = of("oldest_pending_timestamp_seconds", "Creation time of the oldest event that is due for delivery or waiting for a retry, or 0 if there is none.", by)
	g.oldestBlocked = of("oldest_blocked_timestamp_seconds", "Creation time of the oldest event blocked by a failed or retrying event of the same key, or 0 if there is none.", by)
	g.oldestFailed = of("oldest_failed_timestamp_seconds", "Creation time of the oldest FAILED event, or 0 if there is none.", by)
	g.pending = of("pending_events", "Events waiting to be sent. Above 10,000, it is an estimate.", by)
	g.publishing = of("publishing_events", "Events being sent, with no result recorded yet.", by)
	g.stuck = of("stuck_publishing_events", "Claimed events that no running relay is sending: the lease expired, its owner disconnected, or the claim can never expire.", by)
	g.waiting = of("waiting_events", "Events waiting for a retry.", by)
	g.scheduled = of("scheduled_events", "Events scheduled for later delivery.", by)
	g.expired = of("expired_events", "Rows of an adopted table that are not sent because their expires_at has passed.", by)
	g.failed = of("failed_events", "FAILED events, which an operator must retry or skip.", by, "event_type")
	g.blockedKeys = of("blocked_keys", "Keys whose later events are blocked by a failed, retrying or slow event.", by)
	g.isEstimate = of("count_is_estimate", "1 if any event count of the destination is capped or estimated, otherwise 0.", by)
	g.oldestTransaction = of("oldest_transaction_timestamp_seconds", "Start time of the oldest open transaction that prevents removal of old row versions, or 0 if there is none.")
	g.tableBytes = of("table_bytes", "Size of the outbox tables and their indexes. On SQLite, the size of the whole database file.")
	g.deadTuples = of("dead_tuples", "Estimated number of dead rows in the outbox tables that are waiting for vacuum.")
	g.partitions = of("partitions", "Number of partitions of the events table.")
	g.lastPartition = of("last_partition_ids", "IDs used in the last partition, or 0 while it is still unused. Steady growth means that new partitions are not being created. -1 means that no partition covers the highest IDs.")
	g.errorsTotal = of("collector_errors_total", "Failed attempts to collect the database metrics.")
	g.lastSuccess = of("collector_last_success_timestamp_seconds", "Time of the last successful collection of the database metrics.")
	return g
}

// run asks until ctx ends; often at first, since a new database knows of no
// destination until the relay has joined.
func (g *databaseGauges) run(ctx context.Context) {
	defer func() {
		if g.inspector != nil {
			_ = g.inspector.Close() // nothing was written
		}
	}()
	for {
		wait := g.ask(ctx)
		if len(g.status.Destinations) == 0 {
			wait = min(wait, time.Second)
		}
		if !ctxtime.Sleep(ctx, wait) {
			return
		}
		idle.From(ctx).Postpone(ctx, g.postponement(ctx))
	}
}

// postponement is added to the pause while the source has no work. OutriderMetricsStale allows two minutes.
func (g *databaseGauges) postponement(ctx context.Context) time.Duration {
	if idle.For(ctx, idle.MetricsPoll) == nil {
		return 0
	}
	return max(0, time.Minute-g.every)
}

// minCollectionTimeout keeps a short interval from canceling every collection of a large backlog.
const minCollectionTimeout = 10 * time.Second

func (g *databaseGauges) timeout() time.Duration { return max(g.every, minCollectionTimeout) }

// overdue reports whether values that were collected at a time should have been replaced by now. It
// allows for the pause and for one collection that times out. Called with mu held.
func (g *databaseGauges) overdue(collected time.Time) bool {
	return time.Since(collected) > g.pause+g.timeout()+g.every
}

// ask collects the values, and returns the pause before the next collection.
func (g *databaseGauges) ask(ctx context.Context) (pause time.Duration) {
	limited, cancel := context.WithTimeout(ctx, g.timeout())
	defer cancel()
	s, took, err := g.figures(limited)
	pause = max(g.every, 20*took) // an adopted table may have no index for the queries
	if err != nil {
		if ctx.Err() == nil {
			g.countError(err)
		}
		return pause
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.status, g.at, g.pause = s, time.Now(), pause+g.postponement(ctx)
	select {
	case g.collected <- s:
	default:
	}
	return pause
}

const collectorWarningEvery = 10 * time.Minute

func (g *databaseGauges) countError(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.errors++
	log := g.log.Debug
	if time.Since(g.warned) >= collectorWarningEvery {
		log, g.warned = g.log.Warn, time.Now()
	}
	log("cannot collect database metrics", "error", err)
}

// figures opens the database if it is not open, and reads its status. took excludes the time to connect.
func (g *databaseGauges) figures(ctx context.Context) (s store.Status, took time.Duration, err error) {
	if g.inspector == nil {
		i, err := g.open(ctx)
		if err != nil {
			return s, 0, err
		}
		g.inspector = i
	}
	read := g.inspector.Status
	if quick, ok := g.inspector.(store.RowStore); ok {
		read = quick.QuickStatus
	}
	began := time.Now()
	s, err = read(ctx)
	return s, time.Since(began), err
}

// Describe implements driverkit.Collector.
func (g *databaseGauges) Describe() []*driverkit.Metric {
	return []*driverkit.Metric{g.oldestPending, g.oldestBlocked, g.oldestFailed, g.pending, g.publishing, g.waiting, g.scheduled, g.expired, g.failed,
		g.blockedKeys, g.isEstimate, g.oldestTransaction, g.errorsTotal, g.lastSuccess,
		g.stuck, g.tableBytes, g.deadTuples, g.partitions, g.lastPartition}
}

// Collect implements driverkit.Collector. It asks no database.
func (g *databaseGauges) Collect(report driverkit.Report) {
	g.mu.Lock()
	defer g.mu.Unlock()
	report(g.errorsTotal, float64(g.errors))
	report(g.lastSuccess, unix(g.at))
	if g.overdue(g.at) {
		return
	}
	since := func(age time.Duration) float64 {
		if age <= 0 {
			return 0
		}
		return unix(g.at.Add(-age))
	}
	report(g.oldestTransaction, since(g.status.OldestTransaction))
	if s := g.status.Storage; s.Bytes > 0 {
		report(g.tableBytes, float64(s.Bytes))
		if s.Partitions > 0 {
			report(g.deadTuples, float64(s.DeadRows))
			report(g.partitions, float64(s.Partitions))
			report(g.lastPartition, float64(s.LastPartitionIDs))
		}
	}
	for _, d := range g.status.Destinations {
		report(g.oldestPending, since(d.OldestPending), d.Name)
		report(g.oldestBlocked, since(d.OldestBlocked), d.Name)
		report(g.oldestFailed, since(d.OldestFailed), d.Name)
		estimate := false
		for _, c := range []struct {
			desc  *driverkit.Metric
			count store.Count
		}{
			{g.pending, d.Pending}, {g.publishing, d.Publishing}, {g.stuck, d.Stuck}, {g.waiting, d.Waiting},
			{g.scheduled, d.Scheduled}, {g.expired, d.Expired}, {g.blockedKeys, d.BlockedKeys},
		} {
			report(c.desc, float64(c.count.N), d.Name)
			estimate = estimate || c.count.Estimate
		}
		estimate = estimate || d.Failed.Estimate
		if !d.FailedUnknown { // alerts would take the first count for new failures
			others := d.Failed.N
			for _, t := range g.types {
				report(g.failed, float64(d.FailedByType[t]), d.Name, t)
				others -= d.FailedByType[t]
			}
			report(g.failed, float64(max(0, others)), d.Name, driverkit.OtherType)
		}
		report(g.isEstimate, boolValue(estimate), d.Name)
	}
}

func unix(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMilli()) / 1000
}
