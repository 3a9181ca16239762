package compat

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/ops"
)

const capturing = `
sources:
  - name: native
    DATABASE
    capture: MODE
    table: {name: shop_outbox, aggregate_id: order_id, type: event_type, payload: payload}
destinations: [{name: native, WEBHOOK}]
`

// The release installs capture. Each row is then copied once, whichever build runs when it is inserted.
func TestUpgradeCapture(t *testing.T) {
	t.Parallel()
	onReleases(t, migrationsSince(secondRelease), testUpgradeCapture)
}

func testUpgradeCapture(t *testing.T, released *build) {
	t.Helper()
	// A slot on the shared server would wait for the open transactions of other tests.
	ownServer := func(t testing.TB) string { return capturetest.NewCluster(t).DSN("postgres") }
	for _, c := range []struct {
		database, mode string
		create         func(testing.TB) string
	}{{"Postgres", "log", ownServer}, {"Postgres", "trigger", testdb.Postgres}, {"MySQL", "trigger", testdb.MySQL}} {
		t.Run(c.database+"/"+c.mode, func(t *testing.T) {
			t.Parallel()
			d := deployOn(t, c.create(t))
			template := strings.Replace(capturing, "MODE", c.mode, 1)
			owner := d.configFile(template, d.dsn)
			insert := func(name string) {
				d.lastAdoptedID++
				d.exec(fmt.Sprintf("insert into shop_outbox values (%d, 'a', '%s', '%[2]s', 'NEW', 0)", d.lastAdoptedID, name))
			}
			list := func(b *build) []entry { return query[struct{ Entries []entry }](d, b, "native", "list").Entries }

			insert("existing")
			released.run(t, "outrider", "migrate", "up", "-c", owner)
			user := d.restrict()
			d.configure(template)
			d.grant(released, user, "native")
			if c.mode == "log" {
				d.exec("alter role " + user + " replication")
			}
			stop := d.startRelay(released)
			insert("released")
			awaitDelivered(d, "existing", "released")
			d.check(stop(os.Interrupt))
			before := list(released)
			d.migrateAsAdvised(released)
			requireSameEntries(t, released, before, list(current))

			insert("stopped")
			stop = d.startRelay(current)
			insert("upgraded")
			awaitDelivered(d, "stopped", "upgraded")
			verified := "active"
			if c.database == "MySQL" { // hides the trigger from a user with the second release's privileges
				if released != secondRelease {
					d.exec("revoke trigger on shop_outbox from " + user)
				}
				awaitCapture(d, "unknown")
				d.exec("grant trigger on shop_outbox to " + user)
				verified = "installed" // the trigger belongs to another user
			}
			awaitCapture(d, verified)

			current.run(t, "outrider", "migrate", "up", "-c", owner)
			insert("migrated")
			awaitDelivered(d, "migrated")
			d.check(stop(os.Interrupt))
			stop = d.startRelay(current)
			insert("restarted")
			awaitDelivered(d, "restarted")
			awaitCapture(d, verified)
			d.check(stop(os.Interrupt))
			if copies := list(current); len(copies) != d.lastAdoptedID {
				t.Errorf("%d rows have these copies: %+v", d.lastAdoptedID, copies)
			}
		})
	}
}

func awaitCapture(d *deployment, state string) {
	d.t.Helper()
	type status struct {
		Sources []struct{ Capture ops.CaptureStatus }
	}
	testkit.Eventually(d.t, func() error {
		if c := query[status](d, current, "native", "status").Sources[0].Capture; c.State != state {
			return fmt.Errorf("capture is %s, want %s: %+v", c.State, state, c.Problem)
		}
		return nil
	})
}
