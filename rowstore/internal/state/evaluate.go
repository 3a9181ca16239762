package state

import (
	"maps"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// Evaluate completes rows that a SendReader has read, and removes those that are no longer pending.
func (o *Outbox) Evaluate(q sqldb.Querier, rows map[mapping.SortKey]*Row) error {
	var incomplete []*mapping.Row
	for _, r := range rows {
		if r.Incomplete() {
			incomplete = append(incomplete, &r.Row)
		}
	}
	if len(incomplete) == 0 {
		return nil
	}
	err := o.Records.Evaluate(q, incomplete...)
	maps.DeleteFunc(rows, func(_ mapping.SortKey, r *Row) bool { return r.Stale })
	return err
}
