package streamscan

import (
	"context"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// journalWindow is how many journal entries History examines around a point in time.
const journalWindow = 50_000

// JournalSource is a Source with a journal.
type JournalSource interface {
	Source
	// Batches returns the journal entries numbered from first to last, inclusive, that
	// cover a row of a lane.
	Batches(ctx context.Context, row int64, lane int, first, last int64) ([]store.SettledBatch, error)
}

// History implements store.Historian. The journal has no index on row IDs, so it
// examines the entries around the known times of the event, and the newest entries.
func History(ctx context.Context, source JournalSource, row string) ([]store.SettledBatch, error) {
	id, _ := strconv.ParseInt(row, 10, 64) // a malformed ID matches nothing
	rows, err := source.Rows(ctx, []int64{id}, store.WithHeaders)
	if err != nil || len(rows[id].Entries) == 0 {
		return nil, err
	}
	lane := int(id % outrider.Lanes)
	if key := rows[id].Entries[0].Key; key != "" {
		lane = outrider.Lane(key)
	}
	centers, err := journalCenters(ctx, source, rows[id])
	if err != nil {
		return nil, err
	}
	var out []store.SettledBatch
	var last int64
	for _, center := range centers {
		first := max(last+1, center-journalWindow/2)
		last = center + journalWindow/2
		batches, err := source.Batches(ctx, id, lane, first, last)
		if err != nil {
			return nil, err
		}
		out = append(out, batches...)
	}
	return out, nil
}

// journalCenters returns the entry numbers near which a row is likely to appear, in order.
func journalCenters(ctx context.Context, source Source, row Row) ([]int64, error) {
	times := []time.Time{row.Entries[0].CreatedAt, time.UnixMicro(math.MaxInt64)}
	if row.Record != nil {
		times = append(times, row.Record.AvailableAt)
	}
	for _, e := range row.Entries {
		times = append(times, e.LastFailure)
	}
	var centers []int64
	for _, t := range slices.DeleteFunc(times, time.Time.IsZero) {
		center, _, err := bisect(ctx, source.Candidates, Journal, t.UnixMicro())
		if err != nil {
			return nil, err
		}
		centers = append(centers, center)
	}
	slices.Sort(centers)
	return slices.Compact(centers), nil
}

// BatchColumns are the columns of outbox_journal for ScanBatch, without the time of
// settlement. The from_id of a fresh claim is exclusive.
const BatchColumns = `destination, relay, kind = 'FRESH', cast(` + BatchStart + ` as text), cast(to_id as text), records, published, receipts`

// BatchStart is the first row ID that a journal entry covers.
const BatchStart = `case kind when 'FRESH' then from_id + 1 else from_id end`

// ScanBatch reads BatchColumns, followed by the time of settlement in microseconds.
func ScanBatch(scan func(...any) error) (store.SettledBatch, error) {
	b := store.SettledBatch{Kind: store.Due}
	var fresh bool
	var receipts []byte
	var settled int64
	if err := scan(&b.Destination, &b.Relay, &fresh, &b.FromRow, &b.ToRow, &b.Records, &b.Published, &receipts, &settled); err != nil {
		return b, err
	}
	if fresh {
		b.Kind = store.Fresh
	}
	b.SettledAt = time.UnixMicro(settled).UTC()
	err := json.Unmarshal(receipts, &b.Receipts)
	return b, err
}
