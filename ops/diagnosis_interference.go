package ops

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// recentClaim is how long the diagnosis reports a claim of another program.
const recentClaim = 10 * time.Minute

// checkOtherPublisher is silent while no relay runs, because the other program is then the table's publisher.
func (q *Queries) checkOtherPublisher(ctx context.Context, s store.Status) ([]Finding, error) {
	checker := q.cfg.optional.rowStore
	if checker == nil || !s.Workers && !slices.ContainsFunc(s.Relays, func(r store.RelayStatus) bool { return !r.Gone }) {
		return nil, nil
	}
	claim, err := checker.LastForeignClaim(ctx)
	if claim.Name == "" || claim.Age > recentClaim {
		return nil, err
	}
	return []Finding{Finding{Code: "other-publisher", Message: fmt.Sprintf("another program, %.80q, claims rows of table %s, most recently %s ago",
		claim.Name, q.cfg.Table, words.Age(claim.Age))}.
		remedy("stop that program before you redrive anything; to see its last row", rowCommand("show", claim.Row))}, nil
}

// checkRowLocks reports locks on pending rows. checked is false if they can exist although none is reported.
func (q *Queries) checkRowLocks(ctx context.Context, s store.Status) (found []store.Finding, checked bool) {
	checker := q.cfg.optional.rowStore
	if checker == nil || !mayBeLate(s) {
		return nil, false
	}
	found, err := checker.CheckRowLocks(ctx) // a viewer on MySQL lacks the privilege
	return found, err == nil
}

func mayBeLate(s store.Status) bool {
	return slices.ContainsFunc(s.Destinations, func(d store.DestinationStatus) bool {
		return isLate(d) || s.Workers && d.Stuck.N > 0 || d.Pending.N > 0 && d.OldestPending == 0 // created_at is optional
	})
}
