package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// maxBacklogPages bounds the search of a backlog for the oldest event of each type.
const maxBacklogPages = 10

// slaLimits has a destination's maximum age by event type, and under "" for all other types.
type slaLimits map[string]time.Duration

// slaIndex has the limits by destination. Those of a task table are under anyQueue, because the name
// of its queue depends on the worker that started first.
type slaIndex map[string]slaLimits

const anyQueue = ""

// of returns the limits of a destination or queue, or nil if it has none.
func (x slaIndex) of(destination string) slaLimits {
	if limits, ok := x[destination]; ok {
		return limits
	}
	return x[anyQueue]
}

// indexSLAs checks the configured SLAs, and returns their index.
func indexSLAs(slas []SLA, tasks bool) (slaIndex, error) {
	index := slaIndex{}
	for i, s := range slas {
		switch {
		case s.Destination == "" || s.MaxAge <= 0:
			return nil, fmt.Errorf("ops: ServiceConfig.SLAs[%d] requires a Destination and a positive MaxAge", i)
		case index[s.Destination][s.Type] != 0:
			return nil, fmt.Errorf("ops: ServiceConfig.SLAs[%d] repeats destination %q and type %q", i, s.Destination, s.Type)
		case index[s.Destination] == nil:
			index[s.Destination] = slaLimits{}
		}
		index[s.Destination][s.Type] = s.MaxAge
	}
	if !tasks || len(slas) == 0 {
		return index, nil
	}
	limits := slaLimits{}
	for _, s := range slas {
		limits[s.Type] = s.MaxAge
	}
	return slaIndex{anyQueue: limits}, nil
}

// SLA compares the age of undelivered events with their SLAs. It works without
// the ops tables.
func (m *Monitor) SLA(ctx context.Context) (SLAReport, error) {
	status, err := m.inspectStore(ctx)
	if err != nil {
		return SLAReport{}, err
	}
	return m.SLAOf(ctx, status)
}

// SLAOf is like SLA, for a caller that has already read the store's status.
func (m *Monitor) SLAOf(ctx context.Context, status store.Status) (SLAReport, error) {
	report := SLAReport{Ages: []SLAAge{}}
	limits := m.effectiveSLAs(ctx)
	for _, d := range status.Destinations {
		ages, err := m.slaAges(ctx, d, limits.of(d.Name))
		if err != nil {
			return SLAReport{}, fmt.Errorf("find the oldest events of destination %s: %w", d.Name, err)
		}
		report.Ages = append(report.Ages, ages...)
	}
	report.Breached = slices.ContainsFunc(report.Ages, func(a SLAAge) bool { return a.Breached })
	return report, nil
}

func (m *Monitor) inspectStore(ctx context.Context) (store.Status, error) {
	if quick := m.cfg.optional.rowStore; quick != nil {
		return quick.QuickStatus(ctx)
	}
	return m.cfg.store.Status(ctx)
}

// effectiveSLAs completes the configured SLAs with those that relays recorded last.
func (m *Monitor) effectiveSLAs(ctx context.Context) slaIndex {
	samples, err := m.latestSamples(ctx)
	if err != nil { // a role that can only read events still gets a report
		m.cfg.Logger.Debug("cannot read the SLAs that relays recorded", "error", err)
	}
	if m.cfg.Tasks {
		return slaIndex{anyQueue: combineTaskSLAs(m.slas[anyQueue], samples)}
	}
	limits := slaIndex{}
	for _, s := range slices.Backward(samples) {
		for name, measured := range s.Destinations {
			limits[name] = measured.SLAs
		}
	}
	maps.Copy(limits, m.slas)
	return limits
}

func (m *Monitor) slaAges(ctx context.Context, d store.DestinationStatus, configured slaLimits) ([]SLAAge, error) {
	limits := slaLimits{"": DefaultMaxAge}
	maps.Copy(limits, configured)
	oldest, unexamined, err := m.oldestByType(ctx, d, limits)
	if err != nil {
		return nil, err
	}
	var ages []SLAAge
	for _, eventType := range slices.Sorted(maps.Keys(limits)) {
		age := min(d.OldestPending, cmp.Or(oldest[eventType], unexamined))
		ages = append(ages, SLAAge{
			Destination: d.Name, Type: eventType, MaxAgeSeconds: limits[eventType].Seconds(), AgeSeconds: age.Seconds(),
			Breached: age > limits[eventType], Default: configured[eventType] == 0, Estimate: oldest[eventType] == 0 && age > 0,
		})
	}
	return ages, nil
}

// group returns the highest age for each key of l. It omits those that an unexamined event can exceed.
func (l slaLimits) group(ages *store.BacklogAges) map[string]time.Duration {
	oldest := map[string]time.Duration{}
	for eventType, age := range ages.ByType {
		if l[eventType] == 0 {
			eventType = ""
		}
		if age >= ages.Unexamined {
			oldest[eventType] = max(oldest[eventType], age)
		}
	}
	return oldest
}

// oldestByType returns the highest age for each key of limits. If it stops before
// the end of the backlog, unexamined bounds the age of the remaining events.
func (m *Monitor) oldestByType(ctx context.Context, d store.DestinationStatus, limits slaLimits) (oldest map[string]time.Duration, unexamined time.Duration, err error) {
	if len(limits) == 1 || d.OldestPending <= 0 {
		return map[string]time.Duration{"": d.OldestPending}, d.OldestPending, nil
	}
	if d.Ages != nil {
		return limits.group(d.Ages), d.Ages.Unexamined, nil
	}
	oldest, unexamined = map[string]time.Duration{}, d.OldestPending
	p := store.ScanParams{Destination: d.Name, States: []store.State{store.Pending, store.InHand, store.Waiting}, Limit: store.MaxRows}
	found := map[string]bool{} // the keys for which no later row is older
	for range maxBacklogPages {
		page, err := m.cfg.store.Scan(ctx, p)
		if err != nil {
			return nil, 0, err
		}
		for _, e := range page.Events {
			if limits[e.Type] == 0 {
				e.Type = ""
			}
			if e.CreatedAt.IsZero() {
				continue
			}
			age := max(0, page.Now.Sub(e.WaitingSince()))
			oldest[e.Type] = max(oldest[e.Type], age)
			if e.ReplayedAt.IsZero() {
				unexamined = age
				found[e.Type] = true
			}
		}
		if p.After = page.Next; p.After == "" || len(found) == len(limits) {
			return oldest, 0, nil
		}
	}
	maps.DeleteFunc(oldest, func(key string, age time.Duration) bool { return !found[key] && age < unexamined })
	return oldest, unexamined, nil
}
