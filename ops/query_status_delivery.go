package ops

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/store"
)

// setLastDeliveries sets LastDeliverySeconds, unless the samples cannot be read.
func (q *Queries) setLastDeliveries(ctx context.Context, destinations []DestinationStatus) {
	r := q.readProcessReports(ctx)
	for i, d := range destinations {
		if at := r.lastDelivery(d.storeStatus()); !at.IsZero() {
			destinations[i].LastDeliverySeconds = new(max(0, r.now.Sub(at)).Seconds())
		}
	}
}

// lastDelivery returns zero if no process reports a delivery, or one that reports none can have made a later one.
func (r *processReports) lastDelivery(d store.DestinationStatus) (last time.Time) {
	for _, s := range r.history {
		if at := s.Destinations[d.Name].LastDelivery; at.After(last) {
			last = at
		}
	}
	untracked := func(s timeseries.Sample) bool {
		_, serves := s.Destinations[d.Name]
		return serves && !s.TracksDeliveries
	}
	later := func(s timeseries.Sample) bool { return untracked(s) && s.End.After(last) }
	if r.serving(d.Name) < leaseOwners(d) || slices.ContainsFunc(r.samples, untracked) || slices.ContainsFunc(r.history, later) {
		return time.Time{}
	}
	return last
}
