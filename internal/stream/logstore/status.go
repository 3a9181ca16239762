package logstore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// Status implements store.Inspector. A count that exceeds its cap is marked as an estimate.
func (s *Store) Status(ctx context.Context) (store.Status, error) {
	out := store.Status{Destinations: []store.DestinationStatus{}}
	err := s.inspect(ctx, "status", "", func(ctx context.Context, v *view) (err error) {
		for _, name := range v.names {
			d, err := countEvents(ctx, v, v.destinations[name])
			if err != nil {
				return fmt.Errorf("destination %q: %w", name, err)
			}
			out.Destinations = append(out.Destinations, d)
		}
		slices.SortStableFunc(out.Destinations, func(a, b store.DestinationStatus) int { return cmp.Compare(b.OldestPending, a.OldestPending) })
		if out.Relays, err = s.members.relayStatus(ctx, v.now); err != nil {
			return err
		}
		if out.Storage, err = s.backend.Storage(ctx); err != nil {
			return err
		}
		if err := s.checkFile(ctx); err != nil {
			out.Warnings = append(out.Warnings, strings.TrimPrefix(err.Error(), s.cfg.Name+": ")+"; "+outrider.Hint(err))
		}
		return nil
	})
	return out, err
}

// InspectLeases implements store.SQLStore.
func (s *Store) InspectLeases(ctx context.Context) (out store.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	v, err := s.readLeases(ctx, "")
	if err == nil {
		out.AtGapLimit, err = atGapLimit(ctx, s.database)
	}
	if err == nil {
		out.Relays, err = s.members.relayStatus(ctx, v.now)
	}
	if err != nil {
		return out, s.errorf("status: %w", err)
	}
	for _, name := range v.names {
		out.Destinations = append(out.Destinations, store.DestinationStatus{Name: name, Leases: v.destinations[name].leases})
	}
	return out, nil
}
