package ops

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// maxCommitSkew is the most by which the times of a journal entry and a delivery record
// of the same commit can differ.
const maxCommitSkew = time.Second

var settlementTexts = map[store.Delivery]string{
	store.DeliveryConfirmed: "confirmed by the destination",
	store.DeliveryFiltered:  "filtered out by the destination's match, and not sent",
	store.DeliveryNone:      "first attempt refused or not sent",
	store.DeliveryUnknown:   "an attempt may have arrived, but was not confirmed",
}

// traceSettlements adds the steps that the event's own delivery records show. The journal
// contributes only receipts, because its ranges of rows also cover events of other batches.
func (q *Queries) traceSettlements(ctx context.Context, t *EventTrace, entries []store.Entry) {
	records, err := deliveryRecords(ctx, q.cfg.store, entries)
	if err != nil {
		t.addNote("Delivery records could not be read: " + err.Error())
		return
	}
	var batches []store.SettledBatch
	if historian := q.cfg.optional.historian; historian == nil {
		t.addNote("This source does not record receipts.")
	} else if batches, err = historian.History(ctx, t.Row); err != nil {
		t.addNote("Batches could not be read: " + err.Error())
	}
	for i, e := range entries {
		publishing := slices.DeleteFunc(slices.Clone(batches), func(b store.SettledBatch) bool {
			return b.Destination != e.Destination || b.Published == 0
		})
		t.addSettlements(e.Destination, records[i], publishing)
		if e.Retried && e.Class == "" && e.Message == "" {
			t.addNote("The number of failed attempts and the last error are deleted when an event is delivered. Only an operation keeps a copy.")
		}
		if e.State == store.Published && e.Delivery == store.DeliveryNotRecorded {
			t.addUnrecorded(e.Destination, publishing)
		}
	}
}

// addSettlements folds a series of unconfirmed attempts with the same result into its first step.
func (t *EventTrace) addSettlements(destination string, records []store.DeliveryRecord, batches []store.SettledBatch) {
	records = slices.DeleteFunc(records, func(r store.DeliveryRecord) bool { return r.Delivery == store.DeliveryNotRecorded })
	for len(records) > 0 {
		r, n := records[0], 1
		for n < len(records) && records[n].Delivery == r.Delivery && (r.Delivery == store.DeliveryUnknown || r.Delivery == store.DeliveryNone) {
			n++
		}
		last := records[n-1].SettledAt
		if records = records[n:]; r.SettledAt.IsZero() {
			continue // a task's status, which the last step shows
		}
		step := TraceStep{
			At: jsonTime(r.SettledAt), Kind: "batch", Destination: destination, Relay: r.Relay, Delivery: r.Delivery,
			Text: fmt.Sprintf("%s (relay %s)", settlementTexts[r.Delivery], r.Relay),
		}
		if n > 1 && r.Delivery == store.DeliveryUnknown {
			step.Text += fmt.Sprintf("; %d times until %s", n, last.Format(time.RFC3339))
		}
		if b, ok := batchOf(r, batches); ok && r.Delivery == store.DeliveryConfirmed {
			t.addReceipts(&step, b)
		}
		t.Steps = append(t.Steps, step)
	}
}

// batchOf returns the journal entry that the commit of a record wrote.
func batchOf(r store.DeliveryRecord, batches []store.SettledBatch) (found store.SettledBatch, ok bool) {
	closest := maxCommitSkew
	for _, b := range batches {
		if skew := b.SettledAt.Sub(r.SettledAt).Abs(); b.Relay == r.Relay && skew < closest {
			found, ok, closest = b, true, skew
		}
	}
	return found, ok
}

// addUnrecorded adds one step for all batches that can have finished an event without a record.
func (t *EventTrace) addUnrecorded(destination string, batches []store.SettledBatch) {
	step := TraceStep{Kind: "batch", Destination: destination, Delivery: store.DeliveryNotRecorded}
	switch len(batches) {
	case 0:
		return
	case 1:
		step.At, step.Relay = jsonTime(batches[0].SettledAt), batches[0].Relay
		step.Text = fmt.Sprintf("relay %s settled a batch that covers its row ID; its own outcome is not recorded", step.Relay)
		t.addReceipts(&step, batches[0])
	default:
		step.At = jsonTime(batches[len(batches)-1].SettledAt)
		step.Text = fmt.Sprintf("%d settled batches cover its row ID; its own outcome is not recorded", len(batches))
	}
	t.Steps = append(t.Steps, step)
}

func (t *EventTrace) addReceipts(step *TraceStep, b store.SettledBatch) {
	if step.Receipts = b.Receipts; b.Records > 1 && len(b.Receipts) > 0 {
		t.addNote("Receipts are stored per batch, so they include those of other events.")
	}
}
