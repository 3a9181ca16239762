package console

import (
	"cmp"
	"context"
	"slices"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// totals are the counts of all destinations.
type totals struct {
	Pending, Publishing, Waiting, Scheduled, Failed, BlockedKeys store.Count

	destinations int // without any, nothing was counted
}

func sumDestinations(destinations []ops.DestinationStatus) (t totals) {
	t.destinations = len(destinations)
	add := func(sum *store.Count, c store.Count) { *sum = sum.Add(c) }
	for _, d := range destinations {
		add(&t.Pending, d.Pending)
		add(&t.Publishing, d.Publishing)
		add(&t.Waiting, d.Waiting)
		add(&t.Scheduled, d.Scheduled)
		add(&t.Failed, d.Failed)
		add(&t.BlockedKeys, d.BlockedKeys)
	}
	return t
}

// destination joins the reports about one destination.
type destination struct {
	ops.DestinationStatus
	SLA     ops.SLAAge // the one that is most exceeded, or closest to it
	Breaker ops.BreakerState
	Pause   *ops.DestinationPause
	Recent  ops.SeriesPoint
	Current ops.CauseReport // of this destination
	// OnlyPause marks a paused name that has no backlog of its own: a worker, or a destination
	// that no relay has registered.
	OnlyPause bool
}

func (d destination) pauseUnconfirmed() bool {
	return d.Pause != nil && !d.Pause.Confirmation.Confirmed
}

// State summarizes the destination in a badge.
func (d destination) State() string {
	switch {
	case d.pauseUnconfirmed():
		return "pause_unconfirmed"
	case d.Pause != nil:
		return "paused"
	case d.Breaker.Open > 0:
		return "unavailable"
	case d.SLA.Breached:
		return "late"
	case d.Current.Failing():
		return "failing"
	}
	return "on_time"
}

func slaUsed(a ops.SLAAge) float64 { return a.AgeSeconds / cmp.Or(a.MaxAgeSeconds, 1) }

// destinationsOf sorts by name, so that rows do not move during live updates.
func destinationsOf(o ops.Overview) ([]destination, error) {
	status, sla, breakers, pauses, causes := o.Status, o.SLA, o.Breakers, o.Pauses, o.Causes
	var all []destination
	for _, backlog := range status.Destinations {
		d := destination{DestinationStatus: backlog, Current: causesOf(causes, backlog.Name)}
		for _, age := range sla.Ages {
			if age.Destination == d.Name && (d.SLA.Destination == "" || slaUsed(age) > slaUsed(d.SLA)) {
				d.SLA = age
			}
		}
		if i := slices.IndexFunc(breakers.Destinations, func(b ops.BreakerState) bool { return b.Destination == d.Name }); i >= 0 {
			d.Breaker = breakers.Destinations[i]
		}
		if i := slices.IndexFunc(pauses, func(p ops.DestinationPause) bool { return p.Destination == d.Name }); i >= 0 {
			d.Pause = &pauses[i]
		}
		all = append(all, d)
	}
	slices.SortFunc(all, func(a, b destination) int { return cmp.Compare(a.Name, b.Name) })
	return all, cmp.Or(o.CausesErr, withoutOpsTables(o.ReportErr))
}

func loadDestinationRates(ctx context.Context, v *view) ([]destination, error) {
	o, err := v.diagnosis.Wait(ctx) // it is this page's content
	if err != nil {
		return nil, err
	}
	all, err := destinationsOf(o)
	for i := 0; i < len(all) && err == nil; i++ {
		var series ops.Series
		series, err = readSeries(ctx, v, all[i].Name, "5m")
		all[i].Recent = series.Total
	}
	pauses, pausesErr := web.CachedFunc(ctx, v.service, "pauses", v.service.PausedDestinations)
	for i, p := range pauses {
		if !slices.ContainsFunc(all, func(d destination) bool { return d.Name == p.Destination }) {
			all = append(all, destination{DestinationStatus: ops.DestinationStatus{Name: p.Destination}, Pause: &pauses[i], OnlyPause: true})
		}
	}
	return all, cmp.Or(err, withoutOpsTables(pausesErr))
}
