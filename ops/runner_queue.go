package ops

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

const (
	// lookahead is how many queued items are searched for keys that are not in flight.
	lookahead = 10_000
	// A destination has at most inFlightSeconds of its rate in flight, within these
	// bounds. A slow destination thus slows the operation instead of live traffic.
	// A store's status examines 10,000 events, and must reach the live ones behind a replay.
	inFlightSeconds, minInFlight, maxInFlight = 3, 100, 9_000
	// maxArchivedBatch ends a batch of archived events, in bytes.
	maxArchivedBatch = 2 << 20
	// maxArchivedItems ends it too. Each takes up to three round trips, and all must fit into stepTimeout.
	maxArchivedItems = 200
)

// releaseQueue decides which items of one destination are released next. It
// performs no I/O.
type releaseQueue struct {
	destination string
	bucket      rateBucket

	queued []opsdb.Item
	cursor string // sort key of the last item that was loaded
	loaded bool   // no items follow the cursor

	released   map[string]opsdb.Item // by sort key
	failedKeys map[int64]bool
	progressAt time.Time
	waitingFor string // describes an unfinished event
}

func newReleaseQueue(destination string, rate float64, now time.Time) *releaseQueue {
	return &releaseQueue{destination: destination, bucket: rateBucket{rate: rate, tokens: 1, filledAt: now},
		released: map[string]opsdb.Item{}, failedKeys: map[int64]bool{}}
}

// take removes and returns at most limit items that can be released now, and the
// items that must be skipped because an earlier event of their key has failed.
func (q *releaseQueue) take(limit int, ordered bool, now time.Time) (batch, skipped []opsdb.Item) {
	capacity := min(max(int(q.bucket.rate*inFlightSeconds), minInFlight), maxInFlight)
	limit = min(limit, q.bucket.available(now), capacity-len(q.released), store.MaxRows)
	busy := make(map[int64]bool, len(q.released))
	for _, i := range q.released {
		busy[i.KeyHash] = true
	}
	size := 0
	q.queued = slices.DeleteFunc(q.queued, func(i opsdb.Item) bool {
		if i.ArchivedSize > 0 {
			limit = min(limit, maxArchivedItems)
		}
		keyed := ordered && i.KeyHash != 0
		switch {
		case keyed && q.failedKeys[i.KeyHash]:
			skipped = append(skipped, i)
		case len(batch) >= limit || size >= maxArchivedBatch || keyed && busy[i.KeyHash]:
			return false
		default:
			batch, busy[i.KeyHash] = append(batch, i), true
			size += i.ArchivedSize
		}
		return true
	})
	q.bucket.tokens -= float64(len(batch))
	return batch, skipped
}

// track records that items have entered a state.
func (q *releaseQueue) track(items []opsdb.Item, state string, now time.Time) {
	if len(q.released) == 0 || state != opsdb.ItemReleased {
		q.progressAt = now
	}
	for _, i := range items {
		if i.State = state; state == opsdb.ItemReleased {
			q.released[i.SortKey] = i
		} else {
			delete(q.released, i.SortKey)
		}
		if state == opsdb.ItemFailed {
			q.failedKeys[i.KeyHash] = true
		}
	}
}
