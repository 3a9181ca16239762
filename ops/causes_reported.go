package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// unexplainedAge is the age from which an undelivered event may be failing in memory.
const unexplainedAge = 5 * time.Second

// processReports are the latest samples of the running relays and workers.
type processReports struct {
	samples []timeseries.Sample
	history []timeseries.Sample // also their earlier samples and those of stopped processes, the newest first
	now     time.Time
	err     error // why they cannot be read
}

func (q *Queries) readProcessReports(ctx context.Context) *processReports {
	r, m := &processReports{}, q.service.Monitor
	if r.now, r.err = m.db.Clock(ctx); r.err != nil {
		return r
	}
	if r.history, r.err = m.latestSamples(ctx); len(r.history) == 0 && r.err == nil {
		r.err = m.audit.Ready(ctx)
	}
	r.samples = timeseries.Live(r.history, r.now)
	return r
}

// serving counts the processes that record the errors of a destination.
func (r *processReports) serving(destination string) (n int) {
	for _, s := range r.samples {
		if _, serves := s.Destinations[destination]; serves {
			n++
		}
	}
	return n
}

// addReported adds the errors that only processes know, and the times at which errors began.
func (c *causeCollector) addReported(ctx context.Context, processes *processReports) error {
	for _, s := range processes.samples {
		for _, f := range s.Destinations[c.backlog.Name].Failures {
			if err := c.addFailure(ctx, f, s); err != nil {
				return err
			}
		}
	}
	for _, s := range processes.samples {
		if b := s.Destinations[c.backlog.Name].Breaker; b.State == relay.CircuitOpen.String() && b.Error != "" {
			c.addOutage(b, s)
		}
	}
	return nil
}

func (c *causeCollector) addFailure(ctx context.Context, f timeseries.Failure, s timeseries.Sample) error {
	// A sample can be older than the recovery, so the store must confirm that a row is undelivered.
	entries, err := c.queries.entriesOf(ctx, f.Rows)
	if err != nil {
		return err
	}
	example := slices.IndexFunc(f.Rows, func(row string) bool {
		e := entries[entryKey{row, c.backlog.Name}]
		return awaitsDelivery(e.State) && !starves(&e, c.backlog, c.settings)
	})
	ids := []string{f.ID}
	if example >= 0 {
		group := c.causeFor(f.Class, f.Error, f.ID)
		group.InFlight += int64(f.InMemory)
		sent := group.Failing().N + int64(f.InMemory-f.Unsent)
		group.Events.N = min(group.Events.N+int64(f.InMemory), c.backlog.Publishing.N+c.backlog.Waiting.N)
		group.Events.N, group.Row = max(1, group.Events.N), f.Rows[example]
		group.Unsent = max(0, group.Events.N-sent)
		for _, e := range entries {
			if f.Unsent < f.InMemory && e.Destination == c.backlog.Name && awaitsDelivery(e.State) {
				group.addType(e.Type)
			}
		}
		ids = append(ids, group.id)
	}
	for _, group := range c.causes {
		if slices.Contains(ids, group.id) {
			// A sample does not distinguish the responses of a handler, so its times can be those of another.
			if !c.tasks || !slices.ContainsFunc(c.causes, func(other *Cause) bool { return other.id == group.id && other.key != group.key }) {
				group.occurred(s.End.Add(-f.Age), s.End.Add(-f.Last))
				group.SinceExact = true
			}
			c.reporters[group] = append(c.reporters[group], s.Relay)
			group.hint = cmp.Or(f.Hint, group.hint)
		}
	}
	return nil
}

// addOutage attributes the events that have no error to an open breaker. A worker claims no
// task while it cannot connect, so the breaker can be the only record.
func (c *causeCollector) addOutage(b timeseries.Breaker, s timeseries.Sample) {
	if _, message, ok := strings.Cut(b.Error, ": "); ok && c.tasks && strings.HasPrefix(b.Error, "worker ") {
		b.Error = message
	}
	group := c.causeFor(string(sink.ClassUnreachable), b.Error, "")
	others := undeliveredEvents(c.backlog) - int64(len(c.unserved))
	for _, other := range c.causes {
		others -= other.Events.N
	}
	group.Events.N = max(1, group.Events.N+max(0, others))
	group.Events.Estimate = c.backlog.Pending.Estimate
	if !c.tasks {
		group.Unsent += max(0, others)
	}
	group.Outage, group.SinceExact = true, true
	group.occurred(s.End.Add(-b.Down), s.End)
	c.reporters[group] = append(c.reporters[group], s.Relay)
}

// causeFor returns the largest cause with a message or an ID, and adds one if there is none.
func (c *causeCollector) causeFor(class, message, id string) (found *Cause) {
	ids := []string{cause.ID(message), id}
	for _, group := range c.causes {
		if slices.Contains(ids, group.id) && (found == nil || group.Events.N > found.Events.N) {
			found = group
		}
	}
	if found == nil {
		found = &Cause{Class: class, Error: cause.Summary(message), id: ids[0]}
		c.causes = append(c.causes, found)
	}
	return found
}

// unknown reports that events are late while a process that can hold their errors records none.
// waits has the findings for the reasons that workers report.
func (c *causeCollector) unknown(ctx context.Context, processes *processReports, waits []Finding) (UnknownCause, bool) {
	d, reporting := c.backlog, processes.serving(c.backlog.Name)
	process, what, silent := "relay", "events for "+d.Name, d.Publishing.N > d.Stuck.N && reporting < leaseOwners(d)
	if c.tasks { // only a worker that cannot connect leaves no error with a task
		process, what = "worker", "tasks"
		silent = len(c.queries.cfg.Workers) > 0 && d.Pending.N > int64(len(c.unserved)) && d.Publishing.N == 0 && reporting == 0 && len(c.causes) == 0
	}
	outage := slices.ContainsFunc(waits, func(f Finding) bool { return f.WaitReason == store.WaitOutage })
	explained := !outage && slices.ContainsFunc(waits, func(f Finding) bool { return f.WaitReason != "" })
	recent := d.OldestPending > 0 && d.OldestPending < unexplainedAge // 0: the table has no creation times
	if !silent || explained || recent || c.paused(ctx) {
		return UnknownCause{}, false
	}
	u := UnknownCause{Destination: d.Name, Reason: "why " + what + " are waiting is unknown, because ", Fix: "read the " + process + "s' logs"}
	switch {
	case errors.Is(processes.err, ErrNoOpsTables):
		u.Reason += process + "s record that in the ops tables, which are missing"
		u.Fix += ", or create the tables: outrider migrate up --set ops"
	case processes.err != nil:
		u.Reason += c.queries.cfg.Redact(fmt.Sprintf("the %ss' samples cannot be read: %v", process, processes.err))
		if sqldb.IsDenied(processes.err) {
			u.Fix += ", or grant this role SELECT on outbox_samples"
		}
	case outage:
		u.Reason = "tasks are waiting because the application is unavailable, but no worker has recorded the error"
		u.Fix = "read the worker's log, and check that metrics.sample_every is not off"
	case c.tasks:
		u.Reason = "tasks are waiting, none is running, and no worker reports"
		u.Fix = "start a worker; if one is running, read its log, and check that metrics.sample_every is not off"
	default:
		u.Reason += "a relay records no samples"
		u.Fix += "; to record them, a relay needs this version, metrics.sample_every (in Go, an ops.Recorder) and the privileges for samples"
	}
	return u, true
}

func leaseOwners(d store.DestinationStatus) int {
	owners := map[string]bool{}
	for _, l := range d.Leases {
		if l.Held() {
			owners[l.Owner] = true
		}
	}
	return len(owners)
}

func (c *causeCollector) paused(ctx context.Context) bool {
	pauses, _ := c.queries.service.PausedDestinations(ctx) // a pause that cannot be read explains nothing
	return slices.ContainsFunc(pauses, func(p DestinationPause) bool { return c.tasks || p.Destination == c.backlog.Name })
}
