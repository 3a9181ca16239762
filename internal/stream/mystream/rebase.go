package mystream

import (
	"context"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/store"
)

// Rebase implements store.Rebaser. Positions do not belong to a cluster, so the report names none.
// Its counts are the rows that get new IDs, which every destination then receives.
func (o *Outbox) Rebase(ctx context.Context, dry bool) (store.RebaseReport, error) {
	status, err := o.Engine.InspectLeases(ctx)
	if err != nil {
		return store.RebaseReport{}, err
	}
	for _, relay := range status.Relays {
		if !relay.Gone && !dry {
			return store.RebaseReport{}, outrider.WithHint(fmt.Errorf("mystore: rebase: relay %s is running", relay.Name),
				"stop all relays, and run the command again")
		}
	}
	rebased, err := myorder.Rebase(ctx, o.backend.db, dry)
	if err != nil {
		return store.RebaseReport{}, fmt.Errorf("mystore: rebase: %w", err)
	}
	report := store.RebaseReport{Changed: rebased.Changed, Pending: map[string]int64{}}
	for _, d := range status.Destinations {
		report.Pending[d.Name] = rebased.Moved
	}
	return report, nil
}
