package compat

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// A released relay keeps running while its MySQL outbox is converted to the stream layout.
// The first two releases then refuse that outbox, and later ones continue to deliver from it.
func TestConversion(t *testing.T) {
	t.Parallel()
	onReleases(t, migrationsSince(firstRelease), func(t *testing.T, released *build) {
		d := newDeployment(t, "MySQL")
		populate(d, released)
		stopReleased := resume(d, released)
		before := d.list(released)
		current.run(t, "outrider", "migrate", "up", "--db", d.dsn, "--set", "positions")
		d.migrateAsAdvised(released)
		requireSameEntries(t, released, before, d.list(current))
		byReleased, byCurrent := []string{"adopted-converted", "native-converted"}, []string(nil)
		if released.before(thirdRelease) {
			byReleased, byCurrent = byReleased[:1], byReleased[1:]
			for _, command := range []string{"status", "retry --key b", "migrate up", "migrate down --force"} {
				output, err := execute("", released.program(t, "outrider"), append(strings.Fields(command), "--db", d.dsn)...)
				if err == nil || !strings.Contains(output+err.Error(), "newer") {
					t.Errorf("the released %s: %v: %s", command, err, output)
				}
			}
		}
		d.enqueue(released, "e", "converted")
		awaitDelivered(d, byReleased...)
		d.awaitRow("select 1 from shop_outbox where event_type = 'adopted-converted' and status = 'SENT'")
		_ = stopReleased(os.Interrupt) // It may report that it cannot release its leases.
		if got := d.webhook.take(); len(got) != 0 {
			t.Errorf("the released relay also delivered %q", got)
		}
		d.startRelay(current)
		d.awaitStates(current, undelivered)
		if got := d.webhook.take(); !slices.Equal(got, byCurrent) {
			t.Errorf("the current relay delivered %q", got)
		}
		d.enqueue(released, "b", "last")
		redrive(d, current)
	})
}
