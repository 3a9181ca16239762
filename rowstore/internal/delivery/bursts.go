package delivery

import (
	"cmp"
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// bursts has a queue for each ordering key that had more pending rows than its share of a claim.
// Due claims serve these queues until they are empty, so that such a key does not delay the others.
type bursts map[string]*burst

// burst holds the remaining rows of one key, in order.
type burst struct {
	rows   []mapping.SortKey
	served int64 // the number of the last claim that took one of its rows
}

func (b bursts) start(key string) { b[key] = &burst{} }

func (b bursts) end(key string) { delete(b, key) }

func (b bursts) endIfEmpty(key string) {
	if q := b[key]; q != nil && len(q.rows) == 0 {
		b.end(key)
	}
}

// add queues a row if its key has a burst, and returns that burst or nil. The row is inserted by
// its sort key, or appended if atEnd is true.
func (b bursts) add(key string, row mapping.SortKey, atEnd bool) *burst {
	q := b[key]
	if q == nil {
		return nil
	}
	i := len(q.rows)
	if !atEnd {
		i, _ = slices.BinarySearch(q.rows, row)
	}
	q.rows = slices.Insert(q.rows, i, row)
	return q
}

// pop removes the first row of a key's burst, if it has one, on behalf of a claim.
func (b bursts) pop(key string, claim int64) {
	if q := b[key]; q != nil {
		q.rows, q.served = q.rows[1:], claim
	}
}

func (b bursts) hasRows() bool {
	for _, q := range b {
		if len(q.rows) > 0 {
			return true
		}
	}
	return false
}

// next returns up to share rows of each key that is ready, beginning with the keys that have waited
// longest, until there are more than limit. It also returns the key of each row.
func (b bursts) next(share, limit int, ready func(key string) bool) (rows []mapping.SortKey, keyOf map[mapping.SortKey]string) {
	var keys []string
	for key, q := range b {
		if len(q.rows) > 0 && ready(key) {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(x, y string) int { return cmp.Or(cmp.Compare(b[x].served, b[y].served), cmp.Compare(x, y)) })
	keyOf = map[mapping.SortKey]string{}
	for _, key := range keys {
		queued := b[key].rows
		for _, row := range queued[:min(share, len(queued))] {
			rows, keyOf[row] = append(rows, row), key
		}
		if len(rows) > limit {
			break
		}
	}
	return rows, keyOf
}
