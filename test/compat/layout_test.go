package compat

import (
	"os"
	"testing"
)

// A relay of the previous release keeps delivering while a MySQL outbox, which any release can have
// written, is converted to the stream layout.
func TestConversion(t *testing.T) {
	t.Parallel()
	onReleases(t, migrationsSince(firstRelease), func(t *testing.T, released *build) {
		d := newDeployment(t, "MySQL")
		populate(d, released)
		d.migrateAsAdvised(released)
		stopReleased := resume(d, tenthRelease)
		before := d.list(tenthRelease)
		current.run(t, "outrider", "migrate", "up", "--db", d.dsn, "--set", "positions")
		requireSameEntries(t, tenthRelease, before, d.list(current))
		d.enqueue(released, "e", "converted")
		awaitDelivered(d, "adopted-converted", "native-converted")
		d.awaitRow("select 1 from shop_outbox where event_type = 'adopted-converted' and status = 'SENT'")
		_ = stopReleased(os.Interrupt) // It may report that it cannot release its leases.
		if got := d.webhook.take(); len(got) != 0 {
			t.Errorf("the released relay also delivered %q", got)
		}
		d.startRelay(current)
		d.awaitStates(current, undelivered)
		if got := d.webhook.take(); len(got) != 0 {
			t.Errorf("the current relay delivered %q", got)
		}
		d.enqueue(released, "b", "last")
		redrive(d, current)
	})
}
