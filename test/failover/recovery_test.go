//go:build linux

package failover

import (
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/ops"
)

// skip leaves new events as a switchover could in earlier releases: behind the position of the
// destination first, which has neither received them nor a record of them.
func (d *deployment) skip(count int) []event {
	await(d.t, d.checkStatus)
	lastRow := d.a.admin.Text("select max(id) from outbox_events")
	events := d.app.write(d.a, count)
	d.awaitDelivery(events)
	await(d.t, d.checkStatus)
	d.a.admin.Run("delete from outbox_deliveries where destination = 'first' and first_id > " + lastRow)
	d.receiver.mu.Lock()
	defer d.receiver.mu.Unlock()
	d.receiver.receipts = slices.DeleteFunc(d.receiver.receipts, func(r receipt) bool { return r.destination == "first" && r.n >= events[0].n })
	return events
}

// The changelog gives these steps.
func TestSkippedEventsCanBeResent(t *testing.T) {
	t.Parallel()
	d := deploy(t, settings{source: source{mariaDB, stream}, Retention: true, LeaseTTL: 30 * time.Second})
	d.run("cleanup", "pause", "--reason", "prepare the archive")
	d.awaitDelivery(d.app.write(d.a, 2))
	d.skip(1) // stands for an event that is older than the delivery records
	switchover := time.Now().UTC().Format(time.RFC3339Nano)
	d.awaitDelivery(d.app.write(d.a, 2))
	archived := d.skip(4)
	d.run("cleanup", "resume")
	d.a.admin.Await("select count(*) = 0 from outbox_events")

	d.run("cleanup", "pause", "--reason", "resend skipped events")
	d.awaitDelivery(d.app.write(d.a, 2))
	stored := d.skip(3)
	d.a.admin.Await("select max(created_at) < utc_timestamp(6) - interval 3 second from outbox_events") // they have expired

	resend := func(destination string, want []event, flags ...string) {
		t.Helper()
		var preview ops.Preview
		check(t, d.query(&preview, append([]string{"replay", "--destination", destination, "--dry-run",
			"--where", "state:published delivery:not_recorded created:" + switchover + ".."}, flags...)...))
		if preview.Events != int64(len(want)) {
			t.Fatalf("%s %v: selected %d events, want %d", destination, flags, preview.Events, len(want))
		}
		if len(want) > 0 {
			d.run("replay", "--token", preview.Token, "--reason", "skipped in a switchover")
			d.awaitDelivery(want)
		}
	}
	before := len(d.receiver.received())
	resend("first", stored)
	resend("first", archived, "--from-archive")
	resend("first", nil)
	resend("second", nil)
	resend("second", nil, "--from-archive")
	await(t, d.checkStatus)
	if resent := d.receiver.received()[before:]; len(resent) != len(stored)+len(archived) {
		t.Errorf("resent %v, want %v and %v once", resent, stored, archived)
	}
	check(t, d.receiver.checkIdentity(d.app.ledger(d.a)))
	d.run("cleanup", "resume")
	d.a.admin.Await("select count(*) = 0 from outbox_events")
}
