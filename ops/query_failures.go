package ops

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

const (
	// summarySearchTime bounds a scan that counts events.
	summarySearchTime = 10 * time.Second
	maxFailureGroups  = 100_000
	trendPeriod       = 15 * time.Minute
)

// groupFields are the filter fields that each value of FailuresRequest.By stands for.
var groupFields = map[string][]string{
	"cause": {"class", "cause"}, "class": {"class"}, "type": {"type"}, "destination": {"destination"},
	"aggregate": {"aggregate_type", "aggregate_id"}, "aggregate_type": {"aggregate_type"},
}

// Failures groups the FAILED events that match a filter.
func (q *Queries) Failures(ctx context.Context, r FailuresRequest) (FailureReport, error) {
	return guarded(ctx, q.cfg, func(ctx context.Context) (FailureReport, error) {
		status, _ := q.cfg.store.InspectLeases(ctx) // after an error, the configuration's settings apply
		return q.failures(ctx, r, status)
	})
}

// failures uses the relays in status to name the targets and limits.
func (q *Queries) failures(ctx context.Context, r FailuresRequest, status store.Status) (FailureReport, error) {
	limit, err := resultLimit(r.Limit)
	if err != nil {
		return FailureReport{}, err
	}
	g, err := newFailureGrouper(r)
	if err != nil {
		return FailureReport{}, err
	}
	now, err := q.databaseTime(ctx)
	if err != nil {
		return FailureReport{}, err
	}
	destination := g.filter.Params(now).Destination
	counted, err := q.countFailures(ctx, g, destination)
	if err == nil && !counted {
		err = q.scanFailures(ctx, g)
	}
	if err == nil && g.total.N == 0 {
		err = q.checkDestination(ctx, destination)
	}
	if err != nil {
		return FailureReport{}, err
	}
	report := g.report(limit, now, q.cfg.Tasks)
	if len(report.Groups) > 0 {
		settings := q.settings(ctx, status)
		origins := q.originRows(ctx, convertAll(report.Groups, func(g FailureGroup) string { return g.Row })...)
		for i, group := range report.Groups {
			report.Groups[i].OriginRow = origins[group.Row]
			report.Groups[i].Advice = settings.locate(group.Advice, group.Destination, group.Type)
			if group.OnlySuperseded() {
				report.Groups[i].Advice = supersededAdvice
			}
		}
	}
	return report, nil
}

// countFailures lets the database count. It returns false if the database's
// groups are too coarse for the request, or too many.
func (q *Queries) countFailures(ctx context.Context, g *failureGrouper, destination string) (bool, error) {
	if maskOf(ctx).readsPayloads() || slices.Contains(g.fields, "aggregate_type") ||
		!g.filter.Only("state", "destination", "type", "class", "cause") {
		return false, nil
	}
	counts, err := q.cfg.store.CountFailures(ctx, destination, store.MaxRows)
	if err != nil || len(counts) >= store.MaxRows {
		return false, err
	}
	sampled := slices.ContainsFunc(counts, func(c store.FailureCount) bool { return c.Count.Estimate })
	if sampled && !g.filter.Only("state", "destination") {
		return false, nil // the sample can lack every match
	}
	g.total.Estimate = sampled
	for _, c := range counts {
		e := store.Entry{State: store.Failed, Destination: c.Destination, Type: c.Type, Class: c.Class, Message: c.Message, Row: c.Row, Task: q.emptyTask()}
		if g.filter.Match(&e, nil, time.Time{}) {
			g.add(&e, c)
		}
	}
	return true, nil
}

func (q *Queries) scanFailures(ctx context.Context, g *failureGrouper) error {
	s, err := q.newSearch(ctx, g.filter, store.EntryOnly)
	if err != nil {
		return err
	}
	err = s.visitFor(ctx, summarySearchTime, func(e *store.Entry) {
		one := store.FailureCount{Count: store.Count{N: 1}, First: e.LastFailure, Last: e.LastFailure}
		if isSuperseded(*e) {
			one.Superseded = 1
		}
		g.add(e, one)
	})
	g.total.Estimate = g.total.Estimate || !s.done
	return err
}

// failureGrouper accumulates a FailureReport.
type failureGrouper struct {
	filter     filter.Filter
	by, fields []string
	groups     map[string]*FailureGroup // by the terms that select the group
	total      store.Count
}

func newFailureGrouper(r FailuresRequest) (*failureGrouper, error) {
	f, err := parseFilter(r.Where)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(f.States(), store.Failed) {
		return nil, outrider.WithHint(errorf(ErrInvalid, "the filter excludes the state FAILED"), "remove the state term")
	}
	g := &failureGrouper{filter: f.WithStates(store.Failed), groups: map[string]*FailureGroup{}}
	if g.by = strings.Fields(strings.ReplaceAll(strings.ToLower(r.By), ",", " ")); len(g.by) == 0 {
		g.by = []string{"cause"}
	}
	for _, name := range g.by {
		if groupFields[name] == nil {
			return nil, outrider.WithHint(errorf(ErrInvalid, "cannot group failures by %q", name),
				"use one or more of: "+strings.Join(slices.Sorted(maps.Keys(groupFields)), ", "))
		}
		for _, field := range groupFields[name] {
			if !slices.Contains(g.fields, field) {
				g.fields = append(g.fields, field)
			}
		}
	}
	return g, nil
}

// add counts events like e. It uses the numbers and the times of c.
func (g *failureGrouper) add(e *store.Entry, c store.FailureCount) {
	g.total.N += c.Count.N
	next := FailureGroup{
		Destination: e.Destination, Type: e.Type, AggregateType: e.AggregateType, AggregateID: e.AggregateID,
		Class: e.Class, Cause: cause.Group(e.Message), Row: e.Row, Message: e.Message, Advice: adviceFor(e),
		Count: store.Count{N: c.Count.N}, Superseded: c.Superseded, FirstSeen: jsonTime(c.First), LastSeen: jsonTime(c.Last),
	}
	next.Types = firstTypes([]string{e.Type})
	var labels []string
	for _, field := range g.fields {
		value := next.Cause
		if field != "cause" {
			value = filter.Text(field, e)
		}
		next.Where += " " + filter.Term(field, value)
		if value != "" {
			labels = append(labels, value)
		}
	}
	switch group := g.groups[next.Where]; {
	case group != nil:
		group.merge(&next)
	case len(g.groups) == maxFailureGroups:
		g.total.Estimate = true
	default:
		next.Label = cmp.Or(strings.Join(labels, ": "), "(not recorded)")
		g.groups[next.Where] = &next
	}
}

func (g *FailureGroup) merge(other *FailureGroup) {
	common := func(a, b string) string {
		if a != b {
			return ""
		}
		return a
	}
	g.Destination, g.Type = common(g.Destination, other.Destination), common(g.Type, other.Type)
	g.AggregateType, g.AggregateID = common(g.AggregateType, other.AggregateType), common(g.AggregateID, other.AggregateID)
	g.Class, g.Cause = common(g.Class, other.Class), common(g.Cause, other.Cause)
	g.Types = firstTypes(g.Types, other.Types)
	g.Count.N += other.Count.N
	g.Superseded += other.Superseded
	if g.Advice != other.Advice {
		g.Advice = Advice{Category: "mixed", Text: "These failures need different remedies. Group them by cause before you redrive them."}
	}
	if g.FirstSeen.IsZero() || !other.FirstSeen.IsZero() && other.FirstSeen.Before(g.FirstSeen) {
		g.FirstSeen = other.FirstSeen
	}
	if other.LastSeen.After(g.LastSeen) {
		g.LastSeen = other.LastSeen
	}
}

// OnlySuperseded reports that a redrive of the group would select none of its tasks.
func (g *FailureGroup) OnlySuperseded() bool {
	return !g.Count.Estimate && g.Superseded > 0 && g.Superseded == g.Count.N
}

func (g *FailureGroup) trend(now time.Time) string {
	switch {
	case g.LastSeen.IsZero():
		return "unknown"
	case now.Sub(g.FirstSeen) <= trendPeriod:
		return "new"
	case now.Sub(g.LastSeen) <= trendPeriod:
		return "ongoing"
	case g.Count.Estimate: // the latest failures may not have been counted
		return "unknown"
	}
	return "quiet"
}

func (g *failureGrouper) report(limit int, now time.Time, tasks bool) FailureReport {
	groups := slices.SortedFunc(maps.Values(g.groups), func(a, b *FailureGroup) int {
		return cmp.Or(cmp.Compare(b.Count.N, a.Count.N), strings.Compare(a.Where, b.Where))
	})
	r := FailureReport{By: g.by, Total: g.total, Omitted: max(0, len(groups)-limit)}
	if tasks && r.Omitted > 0 && slices.Contains(g.by, "cause") {
		groups = dropRepeatedErrors(groups, limit)
	}
	where := g.filter.String()
	r.Groups = convertAll(groups[:min(len(groups), limit)], func(group *FailureGroup) FailureGroup {
		group.Where, group.Count.Estimate = where+group.Where, g.total.Estimate
		group.Trend = group.trend(now)
		return *group
	})
	return r
}
