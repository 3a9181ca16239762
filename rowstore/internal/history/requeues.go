package history

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// maxSampledRows is the number of delivered rows that one maintenance run checks.
const maxSampledRows = 1000

// Requeues handles delivered rows that the application has made pending again, as an upsert does.
// A consumer that drops duplicates would miss their new content.
//
// Such a row gets a new event ID if its ID is derived and the fingerprint of its last delivery proves
// that its content has changed. The ID comes from the next revision, which is stored before the row
// is sent, so retries and other relays use the same one. A new ID for unchanged content would invent
// an event. The ID therefore stays in all other cases, and the row is reported unless its fingerprint
// shows that nothing has changed.
//
// Claims check only integer row IDs, because a new row is then recognized without a query. Other IDs
// are never derived, so maintenance reports them from a sample of the delivered rows.
type Requeues struct {
	o       *state.Outbox
	records *Records
	report  requeueReport

	mu     sync.Mutex
	sample []sampledRow
}

type sampledRow struct {
	key   mapping.SortKey
	entry store.Entry
}

// NewRequeues returns the handler for a table.
func NewRequeues(o *state.Outbox, records *Records) *Requeues {
	return &Requeues{o: o, records: records, report: requeueReport{o, records}}
}

// Revise gives new event IDs to rows that are about to be sent. It returns the rows that have got
// one, which the caller must read again. The flags of the rows must have been applied.
func (q *Requeues) Revise(ctx context.Context, highest *HighestDelivered, rows []*state.Row) ([]mapping.SortKey, error) {
	o := q.o
	if !q.records.tracksContent() || o.IDColumn.Class != sqldb.Integer || len(rows) == 0 {
		return nil, nil
	}
	limit, err := highest.get(ctx, q.records)
	if err != nil {
		return nil, err
	}
	var suspects []*state.Row
	for _, r := range rows {
		id, _ := o.Keys.ID(r.Key).(int64)
		if id <= limit && r.Revision == r.Confirmed && r.Unreadable == nil { // a higher revision has not been delivered yet
			suspects = append(suspects, r)
		}
	}
	if len(suspects) == 0 {
		return nil, nil
	}
	finishes, err := q.records.finishes(ctx, through(o.DB.Read), suspects)
	if err != nil {
		return nil, err
	}
	var changed []*state.Row
	var kept []mapping.SortKey
	for i, r := range suspects {
		switch evidence := compare(finishes[i], fingerprintOf(r), r.Record.ReplayedAt); {
		case evidence == harmless:
		case evidence == changedByApplication && r.StoredID == "" && !q.mayBeErased(r):
			changed = append(changed, r)
		case r.State == nil: // otherwise it was reported at its first attempt
			kept = append(kept, r.Key)
		}
	}
	q.report.add(ctx, o.DB, kept)
	if len(changed) == 0 {
		return nil, nil
	}
	if err := o.DB.Write(ctx, func(t *state.Tx) error { return o.Revisions.Advance(t, changed) }); err != nil {
		return nil, fmt.Errorf("give changed rows new event IDs: %w", err)
	}
	return state.KeysOf(changed), nil
}

// mayBeErased reports whether retention, and not the application, can have changed a row.
func (q *Requeues) mayBeErased(r *state.Row) bool {
	return q.o.Columns[q.o.Payload] != nil && r.LooksErased()
}

// Delivered is called with the rows of a commit, before their lease can claim them again.
func (q *Requeues) Delivered(highest *HighestDelivered, rows []*state.Row) {
	if !q.records.tracksContent() {
		return
	}
	if q.o.IDColumn.Class == sqldb.Integer {
		for _, r := range rows {
			id, _ := q.o.Keys.ID(r.Key).(int64)
			highest.raise(id)
		}
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range rows[:min(len(rows), maxSampledRows-len(q.sample))] {
		q.sample = append(q.sample, sampledRow{r.Key, entryOf(r)})
	}
}

// CheckSample reports those of the sampled rows whose last delivery has repeated an event ID.
// If the check fails or is canceled, the next one gets the same rows.
func (q *Requeues) CheckSample(ctx context.Context) error {
	q.mu.Lock()
	sample := q.sample
	q.sample = nil
	q.mu.Unlock()
	err := cmp.Or(q.check(ctx, sample), ctx.Err())
	if err != nil {
		q.mu.Lock()
		defer q.mu.Unlock()
		sample = append(sample, q.sample...)
		q.sample = sample[:min(len(sample), maxSampledRows)]
	}
	return err
}

func (q *Requeues) check(ctx context.Context, sample []sampledRow) error {
	if len(sample) == 0 {
		return nil
	}
	entries := make([]store.Entry, len(sample))
	for i := range sample {
		entries[i] = sample[i].entry
	}
	db := q.o.Background
	finishes, err := q.records.log.Finishes(ctx, through(db.Read), entries)
	if err != nil {
		return err
	}
	repeated := map[mapping.SortKey][]deliverylog.Finish{}
	var keys []mapping.SortKey
	for i, list := range finishes {
		if key := sample[i].key; len(list) > 1 && repeated[key] == nil {
			repeated[key] = list
			keys = append(keys, key)
		}
	}
	flags, err := q.o.Flags.Read(db.With(ctx), keys)
	if err != nil {
		return err
	}
	q.report.add(ctx, db, slices.DeleteFunc(keys, func(key mapping.SortKey) bool {
		return compareLast(repeated[key], flags[key].ReplayedAt) == harmless
	}))
	return nil
}

// Warning describes the rows that were last reported, as "problem; fix". It is empty if there are none.
func (q *Requeues) Warning(ctx context.Context) (string, error) { return q.report.warning(ctx) }
