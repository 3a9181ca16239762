package pgstore

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// stateRows has the IDs of the delivery state rows that affect the claims of a lease.
type stateRows struct {
	waiting rowLanes // waiting for a retry, or claimed
	claimed rowLanes
	// rebased has the events that a rebase has moved ahead of the position, although the
	// destination had already read them. Claims skip them.
	rebased rowLanes
	counted time.Time // when waiting was last compared with the database
}

// put records the state of a row.
func (r *stateRows) put(id int64, s storekit.DeliveryState) {
	r.drop(id)
	switch s.State {
	case storekit.StatePublishing:
		r.waiting[id], r.claimed[id] = s.Record.Lane, s.Record.Lane
	case storekit.StateWaiting:
		r.waiting[id] = s.Record.Lane
	}
}

func (r *stateRows) drop(id int64) {
	delete(r.waiting, id)
	delete(r.claimed, id)
}

// claimedIDs never returns nil, which would be NULL in a query.
func (r *stateRows) claimedIDs() []int64 { return slices.AppendSeq([]int64{}, maps.Keys(r.claimed)) }

// keep removes the rows of other lanes.
func (r *stateRows) keep(lanes store.LaneSet) {
	for _, ids := range []rowLanes{r.waiting, r.claimed, r.rebased} {
		maps.DeleteFunc(ids, func(_ int64, lane int) bool { return !lanes.Has(lane) })
	}
}

// absorb takes the rows of a lease that has none claimed.
func (r *stateRows) absorb(other *stateRows) {
	maps.Copy(r.waiting, other.waiting)
	maps.Copy(r.rebased, other.rebased)
}

// rowLanes maps row IDs to their lanes.
type rowLanes map[int64]int

func (ids rowLanes) has(id int64) bool {
	_, ok := ids[id]
	return ok
}

func queryRowLanes(ctx context.Context, q querier, sql string, args ...any) (rowLanes, error) {
	rows, err := q.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	ids := rowLanes{}
	var id int64
	var lane int
	_, err = pgx.ForEachRow(rows, []any{&id, &lane}, func() error { ids[id] = lane; return nil })
	return ids, err
}

// waitingSQL returns up to $3 waiting rows, and as many claimed ones.
const waitingSQL = `
	(select id, lane from outbox_exceptions
	where destination = $2 and state = 'WAITING' and (($1::bigint >> lane::int) & 1) = 1
	order by id limit $3::bigint)
	union all
	(select id, lane from outbox_exceptions
	where destination = $2 and state = 'PUBLISHING' and (($1::bigint >> lane::int) & 1) = 1
	order by id limit $3::bigint)`
