package verify

import (
	"context"
	"slices"
)

const (
	// shortList is the number of IDs that a poll reads, and longList the number that it reads
	// periodically to find rows that were committed late.
	shortList = 100
	longList  = 5000
)

// newestRows finds new rows in any state, by comparing successive lists of the newest IDs. Unlike
// a cursor, it depends on no clock and finds rows that are committed out of order.
type newestRows struct {
	list func(ctx context.Context, limit int) (ids []string, ranks []int64, err error)
	// ranked is false if the list is sorted by random IDs.
	ranked bool

	known    map[string]bool // the last long list, and the IDs found since
	complete bool            // the last long list had all rows of the table
	lowest   int64           // rank in the last long list

	// overflowed means that more than longList rows were inserted between two polls.
	overflowed bool
}

// start returns the newest of the existing rows.
func (n *newestRows) start(ctx context.Context) ([]string, error) {
	ids, ranks, err := n.list(ctx, longList)
	n.reset(ids, ranks)
	return ids, err
}

func (n *newestRows) reset(ids []string, ranks []int64) {
	n.known, n.complete = make(map[string]bool, len(ids)), len(ids) < longList
	for _, id := range ids {
		n.known[id] = true
	}
	if len(ranks) > 0 {
		n.lowest = ranks[len(ranks)-1]
	}
}

// poll returns the rows that are new since the last call, oldest first.
func (n *newestRows) poll(ctx context.Context, long bool) (added []string, err error) {
	limit := shortList
	if long {
		limit = longList
	}
	ids, ranks, err := n.list(ctx, limit)
	if err != nil {
		return nil, err
	}
	// An unknown row at the end of the list can be an old one, which moves up as others are deleted.
	aboveKnown := false
	for i, id := range slices.Backward(ids) {
		switch {
		case n.known[id]:
			aboveKnown = true
		case n.complete, n.ranked && ranks[i] > n.lowest, !n.ranked && aboveKnown:
			added, n.known[id] = append(added, id), true
		}
	}
	if long {
		n.overflowed = n.overflowed || len(added) == longList
		n.reset(ids, ranks)
	}
	return added, nil
}
