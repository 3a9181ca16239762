//go:build linux

package capture

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestCommands(t *testing.T) {
	t.Run("log", func(t *testing.T) {
		d := deploy(t, capturetest.NewCluster(t).DSN("postgres"), "log")
		operate(d, func(slot string) {
			d.Await(`select not active from pg_replication_slots`)
			d.expect("doctor", "capture-inactive", "capture-wal-unlimited")
			d.expect("status -o json", `"retained_wal_bytes"`)
			d.awaitPage(d.console()+"/relays", "Retained WAL")
			d.Run(`select pg_drop_replication_slot('` + slot + `')`)
		})
		if left := d.Text(`select (select count(*) from pg_replication_slots) + (select count(*) from pg_publication)`); left != "0" {
			t.Errorf("%s slots or publications remain", left)
		}
	})
	t.Run("trigger", func(t *testing.T) {
		d := deploy(t, testdb.Postgres(t), "trigger")
		operate(d, func(trigger string) { d.Run(`alter table app disable trigger ` + trigger) })
	})
	t.Run("mysql", func(t *testing.T) {
		d := deploy(t, testdb.MySQL(t), "trigger")
		operate(d, func(trigger string) { d.Run(`drop trigger ` + trigger) })
	})
}

// operate follows the guide and the runbook from installation to removal.
func operate(d *deployment, lose func(object string)) {
	d.Run(`insert into app (k, body) values ('a', '1')`)
	d.expect("doctor", "capture-missing")
	d.expect("migrate up", "copied 1 existing row", "exit 0")
	d.expect("migrate up", "nothing to do")
	r := d.start()
	d.Run(`insert into app (k, body) values (repeat('x', 3000), '1'), ('a', '2')`)
	d.awaitDelivery(2)
	testkit.Until(d.t, "a FAILED event", func() bool { return strings.Contains(d.output("list --state failed"), "invalid") })
	d.expect("show 2", "the key exceeds 2048 bytes")
	d.awaitPage("http://"+r.address+"/metrics", `outrider_capture_active{source="shop"} 1`)
	d.expect("status", "app: active")
	d.expect("capture resync", "nothing to resync", "exit 1")
	d.expect("migrate down --force", "outrider capture remove", "exit 1")

	r.kill()
	lose(d.Text(`select object_name from outbox_capture`))
	d.Run(`insert into app (k, body) values ('a', '3')`)
	d.awaitPage("http://"+d.start().address+"/metrics", `outrider_capture_lost{source="shop"} 1`)
	d.expect("status", "app: lost", "capture has stopped", "next: outrider capture resync -c")
	d.expect("doctor", "capture-lost")
	if d.Text(`select mode from outbox_capture`) == "log" {
		d.expect("capture remove", "has no slot in this database")
	}
	d.awaitPage(d.console(), "Capture has stopped")
	d.expect("migrate up", "capture has stopped", "exit 1")
	d.expect("capture resync", "would copy 1 row")
	d.expect("capture resync --since 1h", "created_at is not mapped")
	d.expect("capture resync --yes", "--reason is required", "exit 2")
	d.expect("capture resync --yes --reason failover", "copied 1 row")
	d.Run(`insert into app (k, body) values ('a', '4')`)
	d.awaitDelivery(4)

	d.expect("capture remove", "would drop")
	d.expect("capture remove --yes", "dropped", "exit 0")
	d.expect("audit list", "capture.resync", "failover", "capture.remove")
	d.expect("migrate down --set capture", "exit 0")
	d.Run(`insert into app (k, body) values ('a', '5')`)
}

func TestPrintedGrants(t *testing.T) {
	dsn := capturetest.NewCluster(t).DSN("postgres")
	d := deploy(t, dsn, "log")
	d.expect("migrate up", "exit 0")
	d.Run(`create role outrider_relay login replication`, `insert into app (k, body) values ('a', '1')`)
	for line := range strings.Lines(d.output("migrate grants")) {
		if strings.HasPrefix(line, "grant ") && strings.Contains(line, "outrider_relay") {
			d.Run(line)
		}
	}
	d.configure(strings.Replace(dsn, "postgres@", "outrider_relay@", 1), "log")
	d.start()
	d.awaitDelivery(1)
}

func TestCaptureWakesRelay(t *testing.T) {
	d := deploy(t, capturetest.NewCluster(t).DSN("postgres"), "log")
	d.expect("migrate up", "exit 0")
	r := d.start()
	d.Run(`insert into app (k, body) values ('a', '1')`)
	d.awaitPage("http://"+r.address+"/metrics", `wakeup="wake"`)
	d.awaitDelivery(1)
}
