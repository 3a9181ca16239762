package compat

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A released relay keeps running while its MySQL outbox is converted to the stream layout.
func TestConversion(t *testing.T) {
	t.Parallel()
	onReleases(t, func(t *testing.T, released *build) {
		d := newDeployment(t, "MySQL")
		populate(d, released)
		stopReleased := resume(d, released)
		before := d.list(released)
		current.run(t, "outrider", "migrate", "up", "--db", d.dsn, "--set", "positions")
		if diff := cmp.Diff(before, d.list(current)); diff != "" {
			t.Errorf("list differs (-released +current):\n%s", diff)
		}
		for _, command := range []string{"status", "retry --key b", "migrate up", "migrate down --force"} {
			output, err := execute("", released.program(t, "outrider"), append(strings.Fields(command), "--db", d.dsn)...)
			if err == nil || !strings.Contains(output+err.Error(), "newer") {
				t.Errorf("the released %s: %v: %s", command, err, output)
			}
		}
		d.enqueue(released, "e", "converted")
		d.awaitRow("select 1 from shop_outbox where event_type = 'adopted-converted' and status = 'SENT'")
		_ = stopReleased(os.Interrupt) // It may report that it cannot release its leases.
		if got := d.webhook.take(); len(got) != 1 {
			t.Errorf("the released relay delivered %q, want only the adopted event", got)
		}
		d.startRelay(current)
		d.awaitStates(current, undelivered)
		if got := d.webhook.take(); !cmp.Equal(got, []string{"native-converted"}) {
			t.Errorf("the current relay delivered %q", got)
		}
		d.enqueue(released, "b", "last")
		redrive(d, current)
	})
}
