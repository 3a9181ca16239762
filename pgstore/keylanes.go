package pgstore

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/store"
)

const (
	keySampleIDs   = 10_000  // IDs that one sample covers
	keySampleEvery = 250_000 // IDs for which a sample is used
	maxListedKeys  = 2_500
	maxListedBytes = 128   // of one key
	minListedScan  = 1_000 // rows
)

// frequentKeysSQL returns the lane and row count of the most frequent keys with IDs in ($1, $2].
// It omits keys whose rows are all within $3 IDs, such as the events of one order, because they
// are unlikely to recur. The empty key has no single lane.
const frequentKeysSQL = `select k.key, k.n, (select e.lane from outbox_events e where e.id = k.id) from (
		select coalesce(event_key, aggregate_id) collate "C" as key, count(*) as n, min(id) as id
		from outbox_events
		where id > $1 and id <= $2 and octet_length(coalesce(event_key, aggregate_id)) between 1 and $4
		group by 1 having max(id) - min(id) > $3
		order by 2 desc limit $5) k`

// inListedLanes is equivalent to inLanes if the arrays own and other contain only keys inside and
// outside the lanes. It needs customPlanSQL.
func inListedLanes(own, other string) string {
	const key = `coalesce(e.event_key, e.aggregate_id) collate "C"`
	return `case when ` + key + ` = any(` + other + `::text[]) then false
		when ` + key + ` = any(` + own + `::text[]) then true
		else ` + inLanes + ` end`
}

// customPlanSQL makes parameters constants for the rest of the transaction. PostgreSQL then searches
// an array with a hash table, at a tenth of the cost of MD5. A generic plan would search it linearly.
const customPlanSQL = `select set_config('plan_cache_mode', 'force_custom_plan', true)`

// keyLanes lists the frequent keys of a backlog for a lease that has only some lanes, so that the
// server need not hash them for every row. A key's lane never changes, so an outdated list
// affects only speed.
type keyLanes struct {
	lanes      store.LaneSet
	until      int64    // the ID from which a new sample is needed
	own, other []string // keys inside and outside lanes
}

// prepare reports whether a page of up to limit rows with IDs in (from, top] is cheaper to read
// with the lists. It takes a new sample if necessary.
func (k *keyLanes) prepare(ctx context.Context, pool *pglogin.Client, lanes store.LaneSet, from, top int64, limit int) (bool, error) {
	if lanes == store.AllLanes {
		return false, nil
	}
	if lanes != k.lanes || from >= k.until {
		if top-from < 2*keySampleIDs {
			return false, nil
		}
		sample, err := sampleKeyLanes(ctx, pool, lanes, from)
		if err != nil {
			return false, err
		}
		sample.until = ahead(from, keySampleEvery, top)
		*k = sample
	}
	// A short scan does not repay the planning and the hash tables.
	listed := int64(len(k.own) + len(k.other))
	scanned := min(top-from, int64(limit)*outrider.Lanes/int64(lanes.Len()))
	return listed > 0 && scanned >= minListedScan+listed, nil
}

// sampleKeyLanes lists the frequent keys after an ID. The lists are empty if they would cover less
// than a fifth of the sample, because the other rows pay for both the lookups and MD5.
func sampleKeyLanes(ctx context.Context, pool *pglogin.Client, lanes store.LaneSet, from int64) (keyLanes, error) {
	rows, err := pool.Query(ctx, frequentKeysSQL, from, from+keySampleIDs, keySampleIDs/5, maxListedBytes, maxListedKeys)
	if err != nil {
		return keyLanes{}, fmt.Errorf("sample keys: %w", err)
	}
	k := keyLanes{lanes: lanes}
	var key string
	var count, lane, covered int
	_, err = pgx.ForEachRow(rows, []any{&key, &count, &lane}, func() error {
		covered += count
		if lanes.Has(lane) {
			k.own = append(k.own, key)
		} else {
			k.other = append(k.other, key)
		}
		return nil
	})
	if err != nil {
		return keyLanes{}, fmt.Errorf("sample keys: %w", err)
	}
	if covered < keySampleIDs/5 {
		k.own, k.other = nil, nil
	}
	return k, nil
}
