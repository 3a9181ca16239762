package ops

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// evidence is what is recorded about the deliveries of an event to one destination.
type evidence struct {
	store.Scanned
	// releases are those of this row, oldest first.
	releases []release
	// records are needed only if there are releases. Otherwise Entry.Delivery summarizes them.
	records []store.DeliveryRecord
	// resent is set if an operation has released the event, and copied if it did so in another row.
	resent, copied bool
	// earlierTarget is that of a reroute whose records may be gone, because the event was archived since.
	earlierTarget string
	// unrecorded is set if the store has no record of a released event.
	unrecorded bool
}

// readEvidence takes a nil recorder for archived events, whose records were removed.
func readEvidence(ctx context.Context, recorder store.SQLStore, events []store.Scanned, released releases) ([]evidence, error) {
	found := make([]evidence, len(events))
	var pending []*evidence
	for n, e := range events {
		all := released[deliveryID{e.Destination, opsdb.ItemEventID(e.EventID)}]
		own := slices.DeleteFunc(slices.Clone(all), func(r release) bool { return r.Row != e.Row })
		found[n] = evidence{Scanned: e, resent: len(all) > 0, copied: len(own) < len(all)}
		for _, r := range all {
			if r.target != "" && (r.Row != e.Row || r.State == opsdb.ItemSucceeded) {
				found[n].earlierTarget = r.target
			}
		}
		if len(own) > 0 && e.Reason != store.ReasonNeedsRebase {
			found[n].releases, pending = own, append(pending, &found[n])
		}
	}
	records, err := deliveryRecords(ctx, recorder, convertAll(pending, func(v *evidence) store.Entry { return v.Entry }))
	for n := range records {
		v := pending[n]
		v.unrecorded = len(records[n]) == 0
		for _, r := range v.releases {
			if mayHaveProcessed(&store.Entry{Class: r.Class, Message: r.Error.Visible(withoutMask(ctx))}) { // the error that the release has replaced
				v.records = append(v.records, store.DeliveryRecord{Delivery: store.DeliveryUnknown, SettledAt: r.AppliedAt.Add(-time.Microsecond)})
			}
		}
		if v.records = append(v.records, records[n]...); recorder == nil {
			v.records = append(v.records, store.DeliveryRecord{Delivery: v.Delivery})
		}
	}
	return found, err
}

// releaseAt returns the release whose payload and target applied at a time, if any.
// The zero time, which the records of tasks and archives have, selects the last one.
func (v *evidence) releaseAt(t time.Time) release {
	for _, r := range slices.Backward(v.releases) {
		if t.IsZero() || !r.AppliedAt.After(t) {
			return r
		}
	}
	return release{}
}

// sinceRelease reports whether a delivery was recorded after the last release.
func (v *evidence) sinceRelease(d store.Delivery) bool {
	return slices.ContainsFunc(v.records, func(r store.DeliveryRecord) bool {
		return r.Delivery == d && v.releaseAt(r.SettledAt).Operation == v.releaseAt(time.Time{}).Operation
	})
}
