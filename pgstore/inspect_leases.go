package pgstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
	"github.com/outrider-dev/outrider/store"
)

// InspectLeases implements store.SQLStore.
func (s *Store) InspectLeases(ctx context.Context) (out store.Status, err error) {
	err = s.inspect(ctx, func(ctx context.Context, v view) error {
		leases, err := v.leaseStatus(ctx)
		if err != nil {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(leases)) {
			out.Destinations = append(out.Destinations, store.DestinationStatus{Name: name, Leases: leases[name]})
		}
		if out.Relays, err = v.relayStatus(ctx); err != nil {
			return Explain(fmt.Errorf("pgstore: status: %w", err))
		}
		out.NeedsRebase = errors.As(v.checkSource(ctx, false), new(restoredError))
		return nil
	})
	return out, err
}

func (v view) relayStatus(ctx context.Context) ([]store.RelayStatus, error) {
	rows, err := v.q.Query(ctx, `
		select relay, extract(epoch from clock_timestamp() - seen_at)::float8,
		       expires_at < clock_timestamp() or not `+pgschema.StreamRelayRunning+`
		from outbox_relays order by relay limit 1000`)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (r store.RelayStatus, err error) {
		var seen float64
		err = row.Scan(&r.Name, &seen, &r.Gone)
		r.Seen = max(0, time.Duration(seen*float64(time.Second)))
		return r, err
	})
}
