package tasks

import (
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// queueInCanceledBatch queues a query that calls found for the members of canceled batches. Tasks outside a batch need none.
func queueInCanceledBatch(t *state.Tx, o *state.Outbox, claims []*claim, found func(*claim)) error {
	var members map[string][]*claim
	for _, c := range claims {
		if c.batch == "" {
			continue
		} else if members == nil {
			members = map[string][]*claim{}
		}
		members[c.batch] = append(members[c.batch], c)
	}
	return o.Batches.QueueCanceled(t, slices.Collect(maps.Keys(members)), func(name string) {
		for _, c := range members[name] {
			found(c)
		}
	})
}
