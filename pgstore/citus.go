package pgstore

import (
	"context"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
)

var errDistributed = outrider.WithHint(errors.New("pgstore: Citus has distributed outbox_events, so a relay would skip events: their transaction IDs and its snapshots come from different nodes"),
	"keep Outrider's tables on the coordinator: select undistribute_table('outbox_events'), or citus_schema_undistribute('SCHEMA') if their whole schema is distributed")

// checkLocal refuses a distributed or reference table of Citus. It accepts a local table of the
// coordinator, which Citus can list too, with the method n, a replication model other than t, and no
// colocation group. A table with a single shard differs from it only in having such a group.
func (v view) checkLocal(ctx context.Context) error {
	var citus, distributed bool
	err := v.q.QueryRow(ctx, `select to_regclass('pg_dist_partition') is not null`).Scan(&citus)
	if err == nil && citus {
		err = v.q.QueryRow(ctx, `select exists (select from pg_dist_partition
			where logicalrelid = to_regclass('outbox_events') and (partmethod <> 'n' or repmodel = 't' or colocationid <> 0))`).Scan(&distributed)
	}
	switch {
	case err != nil:
		return Explain(fmt.Errorf("pgstore: check for Citus: %w", err))
	case distributed:
		return errDistributed
	}
	return nil
}
