package ops

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

// BlockedKeys lists the keys on which at least one event waits for an earlier one. It omits
// those whose first event is in flight or was released, without a failure.
func (q *Queries) BlockedKeys(ctx context.Context, r BlockedKeysRequest) (BlockedKeyList, error) {
	limit, err := resultLimit(r.Limit)
	if err != nil {
		return BlockedKeyList{}, err
	}
	if err := q.checkDestination(ctx, r.Destination); err != nil {
		return BlockedKeyList{}, err
	}
	status, err := q.cfg.store.Status(ctx)
	if err != nil {
		return BlockedKeyList{}, err
	}
	if !slices.ContainsFunc(status.Destinations, func(d store.DestinationStatus) bool { return d.BlockedKeys != store.Count{} }) {
		return BlockedKeyList{Keys: []BlockedKey{}}, nil // without reading the backlog
	}
	behind := map[entryKey]int64{}
	s := search{queries: q, params: store.ScanParams{Destination: r.Destination, States: []store.State{store.Pending}, Limit: store.MaxRows}}
	err = s.visitFor(ctx, pageSearchTime, func(e *store.Entry) {
		if head := blockingRow(*e); head != "" {
			behind[entryKey{head, e.Destination}]++
		}
	})
	if err != nil {
		return BlockedKeyList{}, err
	}
	keys := slices.SortedFunc(maps.Keys(behind), func(a, b entryKey) int {
		return cmp.Or(cmp.Compare(behind[b], behind[a]), filter.CompareRows(a.row, b.row), strings.Compare(a.destination, b.destination))
	})
	out := BlockedKeyList{Keys: []BlockedKey{}, Partial: !s.done}
	for chunk := range slices.Chunk(keys, store.MaxRows) {
		heads, err := q.blockersOf(ctx, convertAll(chunk, func(k entryKey) string { return k.row }))
		if err != nil {
			return out, err
		}
		for _, k := range chunk {
			head, ok := heads[k]
			if !ok || cause.KeyAdvances(head.State == store.InHand, head.Class, head.Message) {
				continue
			}
			if len(out.Keys) == limit {
				out.Partial = true
				return out, nil
			}
			out.Keys = append(out.Keys, BlockedKey{
				Head: newEvent(head), Behind: store.Count{N: behind[k], Estimate: !s.done},
				Where: "state:pending " + filter.Term("destination", head.Destination) + " " + filter.Term("key", head.Key),
			})
		}
	}
	return out, nil
}

// blockersOf reads the rows that an earlier query named as blocking their keys. It omits
// those that have finished since then, which is common on a busy key.
func (q *Queries) blockersOf(ctx context.Context, rows []string) (map[entryKey]store.Entry, error) {
	entries, err := q.entriesOf(ctx, rows)
	maps.DeleteFunc(entries, func(_ entryKey, e store.Entry) bool { return isFinished(e.State) })
	return entries, err
}
