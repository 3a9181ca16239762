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

// deliveryRecords returns the records of each entry. A store need not keep any.
func deliveryRecords(ctx context.Context, recorder store.DeliveryRecorder, entries []store.Entry) ([][]store.DeliveryRecord, error) {
	if recorder == nil || len(entries) == 0 {
		return make([][]store.DeliveryRecord, len(entries)), nil
	}
	return recorder.DeliveryRecords(ctx, entries)
}

// resolveDeliveries applies interpretRecords to entries that a store has returned.
func resolveDeliveries(ctx context.Context, recorder store.DeliveryRecorder, entries []*store.Entry) error {
	records, err := deliveryRecords(ctx, recorder, convertAll(entries, func(e *store.Entry) store.Entry { return *e }))
	for i := range records {
		interpretRecords(entries[i], records[i])
	}
	if err != nil {
		return err
	}
	return doubtInvalidPositions(ctx, recorder, entries)
}

// doubtInvalidPositions reports finished events as unknown while their store needs a rebase. A new
// event can then have the position and the delivery records of an earlier one.
func doubtInvalidPositions(ctx context.Context, recorder store.DeliveryRecorder, entries []*store.Entry) error {
	finished := func(e *store.Entry) bool { return e.State == store.Published || e.State == store.Excluded }
	stream, ok := recorder.(interface {
		store.Rebaser
		store.LeaseInspector
	})
	if !ok || !slices.ContainsFunc(entries, finished) {
		return nil
	}
	status, err := stream.InspectLeases(ctx)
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

func (q *Queries) recorder() store.DeliveryRecorder { return q.cfg.optional.recorder }

// WithDeliveries returns an Inspector whose List and Show report events as a Service does:
// with Entry.Delivery, and as excluded if they were filtered out. It returns i itself
// unless i is a store.DeliveryRecorder.
func WithDeliveries(i store.Inspector) store.Inspector {
	if recorder, ok := i.(store.DeliveryRecorder); ok {
		return deliveryInspector{i, recorder}
	}
	return i
}

type deliveryInspector struct {
	store.Inspector
	recorder store.DeliveryRecorder // nil: there are no records
}

func (i deliveryInspector) List(ctx context.Context, p store.ListParams) (store.Page, error) {
	wanted := p.State
	if wanted == store.Excluded && i.recorder != nil {
		p.State = store.Unchanged
	}
	page, err := i.Inspector.List(ctx, p)
	if err == nil {
		err = resolveDeliveries(ctx, i.recorder, addressesOf(page.Entries))
	}
	page.Entries = slices.DeleteFunc(page.Entries, func(e store.Entry) bool { return wanted != store.Unchanged && e.State != wanted })
	return page, err
}

func (i deliveryInspector) Show(ctx context.Context, id string) ([]store.Detail, error) {
	details, err := i.Inspector.Show(ctx, id)
	for _, d := range details {
		err = cmp.Or(err, resolveDeliveries(ctx, i.recorder, addressesOf(d.Entries)))
	}
	return details, err
}
