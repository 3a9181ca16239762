package ops

import (
	"cmp"
	"context"
	"slices"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// This file is the only place that interprets delivery records; see also Queries.verdict.
// Stores report an event as published once a relay has finished it, whether or not it was sent.

// deliveryRecords returns the records of each entry. recorder is nil for archived events, which have none.
func deliveryRecords(ctx context.Context, recorder store.SQLStore, entries []store.Entry) ([][]store.DeliveryRecord, error) {
	if recorder == nil || len(entries) == 0 {
		return make([][]store.DeliveryRecord, len(entries)), nil
	}
	return recorder.DeliveryRecords(ctx, entries)
}

// resolveDeliveries applies interpretRecords to entries that a store has returned.
func (q *Queries) resolveDeliveries(ctx context.Context, entries []*store.Entry) error {
	records, err := deliveryRecords(ctx, q.cfg.store, convertAll(entries, func(e *store.Entry) store.Entry { return *e }))
	for i := range records {
		interpretRecords(entries[i], records[i])
	}
	if err != nil {
		return err
	}
	return q.doubtInvalidPositions(ctx, entries)
}

// doubtInvalidPositions reports finished events as unknown while their store needs a rebase. A new
// event can then have the position and the delivery records of an earlier one.
func (q *Queries) doubtInvalidPositions(ctx context.Context, entries []*store.Entry) error {
	finished := func(e *store.Entry) bool { return e.State == store.Published || e.State == store.Excluded }
	if q.cfg.optional.rebaser == nil || !slices.ContainsFunc(entries, finished) {
		return nil
	}
	status, err := q.cfg.store.InspectLeases(ctx)
	for _, e := range entries {
		if status.NeedsRebase && finished(e) {
			e.State, e.Reason, e.Delivery = store.Unchanged, store.ReasonNeedsRebase, store.DeliveryUnknown
		}
	}
	return err
}

// interpretRecords sets e.Delivery, and reports an event that was filtered out as excluded.
// The order of the records does not matter, because a later outcome cannot undo a delivery.
func interpretRecords(e *store.Entry, records []store.DeliveryRecord) {
	has := func(d store.Delivery) bool { return hasDelivery(records, d) }
	filtered := e.State == store.Published && has(store.DeliveryFiltered) && !has(store.DeliveryConfirmed)
	if filtered {
		e.State, e.Reason = store.Excluded, store.ReasonNotMatched
	}
	switch {
	case has(store.DeliveryConfirmed):
		e.Delivery, e.Retried = store.DeliveryConfirmed, has(store.DeliveryNone) || has(store.DeliveryUnknown)
		confirmed := slices.DeleteFunc(slices.Clone(records), func(r store.DeliveryRecord) bool { return r.Delivery != store.DeliveryConfirmed })
		e.ConfirmedBy = slices.MaxFunc(confirmed, func(a, b store.DeliveryRecord) int { return a.SettledAt.Compare(b.SettledAt) }).Relay
	case e.State == store.Published: // by an earlier release, another publisher or a manual update
		e.Delivery = store.DeliveryNotRecorded
	case has(store.DeliveryUnknown), e.State == store.InHand, e.Interrupted, mayHaveProcessed(e):
		e.Delivery = store.DeliveryUnknown
	case len(records) > 0 && !includesFirstOutcome(records):
		e.Delivery = store.DeliveryNotRecorded
	case filtered:
		e.Delivery = store.DeliveryFiltered
	case len(records) > 0, e.State == store.Excluded:
		e.Delivery = store.DeliveryNone
	case e.State != store.Pending && e.State != store.Scheduled:
		e.Delivery = store.DeliveryNotRecorded
	}
}

func hasDelivery(records []store.DeliveryRecord, d store.Delivery) bool {
	return slices.ContainsFunc(records, func(r store.DeliveryRecord) bool { return r.Delivery == d })
}

// mayHaveProcessed reports whether the last error is a server error. A receiver can return
// it after it has processed the event, but relays of earlier releases record it as a refusal.
func mayHaveProcessed(e *store.Entry) bool {
	return sink.Class(e.Class) == sink.ClassRefused && refinedClass(e) == sink.ClassUnreachable
}

// includesFirstOutcome reports whether one of the records shows that the event's first
// settlement did not deliver it. Otherwise a relay that kept no records may have sent it.
func includesFirstOutcome(records []store.DeliveryRecord) bool {
	n := map[store.Delivery]int{}
	for _, r := range records {
		n[r.Delivery]++
	}
	return n[store.DeliveryNone] > 0 || n[store.DeliveryFiltered] > n[store.DeliveryNotRecorded]
}

// interpretArchived is interpretRecords for the delivery that an archive holds, if any.
func interpretArchived(e *store.Entry, archived store.Delivery) {
	if e.Delivery = archived; archived == "" {
		interpretRecords(e, nil)
	}
	if e.State == store.Excluded && slices.Contains([]store.Delivery{store.DeliveryFiltered, store.DeliveryUnknown, store.DeliveryNotRecorded}, archived) {
		e.Reason = store.ReasonNotMatched
	}
}

// storedStates returns the states in which a store reports the events that are in the given states.
func storedStates(states []store.State) []store.State {
	if slices.Contains(states, store.Excluded) && !slices.Contains(states, store.Published) {
		return append(slices.Clone(states), store.Published)
	}
	return states
}

// listResolved reads one page of store.Inspector.List, and applies the delivery records.
func (q *Queries) listResolved(ctx context.Context, p store.ListParams) (store.Page, error) {
	wanted := p.State
	if wanted == store.Excluded {
		p.State = store.Unchanged
	}
	page, err := q.cfg.store.List(ctx, p)
	if err == nil {
		err = q.resolveDeliveries(ctx, addressesOf(page.Entries))
	}
	page.Entries = slices.DeleteFunc(page.Entries, func(e store.Entry) bool { return wanted != store.Unchanged && e.State != wanted })
	return page, err
}

// showResolved reads the events with an ID, and applies the delivery records.
func (q *Queries) showResolved(ctx context.Context, id string) ([]store.Detail, error) {
	details, err := q.cfg.store.Show(ctx, id)
	for _, d := range details {
		err = cmp.Or(err, q.resolveDeliveries(ctx, addressesOf(d.Entries)))
	}
	return details, err
}
