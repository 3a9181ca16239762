package combined

import (
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// The first claim is too large for a slow receiver, so the relay releases thousands of events in one commit.
// With the database 2 ms away, a round trip for each of them would exceed lease_ttl, which limits that commit.
func TestSlowReceiverGetsBacklog(t *testing.T) {
	t.Parallel()
	testkit.Timed(t, "a commit within lease_ttl")
	eachLayout(t, []layout{postgresAdopted, mysqlRows}, func(t *testing.T, g *guest) {
		const backlog = 5000
		g.leaseTTL = 5 * time.Second
		g.webhook.responseTime.Store(int64(200 * time.Millisecond))
		g.prepare()
		g.add("backlog", backlog, false)
		g.startRelay()
		testkit.Eventually(t, func() error {
			received := map[string]bool{} // a lease that expires on a busy machine causes duplicates
			for _, r := range g.webhook.ledger("/events") {
				received[r.ref] = true
			}
			if len(received) != backlog {
				return fmt.Errorf("%d of %d events have arrived", len(received), backlog)
			}
			return nil
		})
		if g.kind != adopted {
			return // the native table has no column for errors
		}
		testkit.Until(t, "all deliveries to be recorded", func() bool { return g.count(g.table()+` where status <> 'PUBLISHED'`) == 0 })
		if n := g.count(g.table() + ` where last_error <> ''`); n > 0 {
			t.Errorf("%d rows have an error, although the receiver accepted every event", n)
		}
	})
}
