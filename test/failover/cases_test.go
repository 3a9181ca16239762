//go:build linux

package failover

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func onSources(t *testing.T, list []source, test func(*testing.T, source)) {
	t.Helper()
	t.Parallel()
	for _, s := range list {
		t.Run(s.name(), func(t *testing.T) {
			t.Parallel()
			test(t, s)
		})
	}
}

// diverge promotes B while the relays still use A. Both servers then assign the same row IDs.
func (d *deployment) diverge() {
	await(d.t, d.checkStatus)
	d.detachReplica()
	d.promote()
	if d.Engine == postgres {
		align := fmt.Sprintf("select setval(pg_get_serial_sequence('%s', 'id'), 100)", d.Table())
		d.a.admin.Run(align)
		d.b.admin.Run(align)
	}
}

// whileSuspended lets the relays find a change complete.
func (d *deployment) whileSuspended(change func()) {
	for _, r := range d.relays {
		check(d.t, r.process.Signal(syscall.SIGSTOP))
	}
	change()
	for _, r := range d.relays {
		check(d.t, r.process.Signal(syscall.SIGCONT))
	}
}

func TestClaimIsNotSettledOnAnotherServer(t *testing.T) {
	onSources(t, append(testkit.Form(nil, []source{{mySQL, rowLayout}, {postgres, tasks}}), source{mariaDB, tasks}, source{postgres, adopted}), func(t *testing.T, s source) {
		d := deploy(t, settings{source: s, LeaseTTL: 10 * time.Second})
		d.diverge()
		d.app.write(d.b, 1)
		d.receiver.hold(func() {
			d.awaitDelivery(d.app.write(d.a, 1))
			d.failOver()
		})
		d.verify()
	})
}

// Each relay learns on A which row IDs belong to the other's lanes. On B, those rows have other keys.
func TestOrderHoldsWhenRowIDsRepeat(t *testing.T) {
	onSources(t, testkit.Variants(t, source{mariaDB, rowLayout}, source{postgres, adopted}), func(t *testing.T, s source) {
		d := deploy(t, settings{source: s, relayCount: 2, LeaseTTL: 10 * time.Second})
		await(t, d.checkLanesShared)
		d.diverge()
		d.app.write(d.b, 80)
		d.receiver.hold(func() { // the rows stay pending until both relays have read them
			var lost []event
			d.whileSuspended(func() { lost = d.app.write(d.a, 40) })
			slices.SortStableFunc(lost, func(a, b event) int { return a.key - b.key })
			d.awaitDelivery(slices.CompactFunc(lost, func(a, b event) bool { return a.key == b.key }))
		})
		await(t, d.checkStatus)
		d.failOver()
		d.verify()
	})
}

func (d *deployment) checkLanesShared() error {
	var status statusReport
	if err := d.query(&status, "status"); err != nil {
		return err
	}
	owners := map[string]bool{}
	for _, lease := range status.Sources[0].Destinations[0].Leases {
		if lease.Held {
			owners[lease.Owner] = true
		}
	}
	if len(owners) < len(d.relays) {
		return fmt.Errorf("not every relay has a lease: %+v", status)
	}
	return nil
}

// After an idle period, a relay has closed its connections for transactions, but not those for queries.
// It then writes to B, and no failed write tells it that its queries still go to A.
func TestStreamDoesNotReadFromTheOldPrimary(t *testing.T) {
	t.Parallel()
	d := deploy(t, settings{source: source{mySQL, stream}, LeaseTTL: 10 * time.Second})
	await(t, d.checkStatus)
	d.whileSuspended(func() {
		d.step("close the connections that expire when idle")
		expiring := d.a.admin.Text(`select group_concat(processlist_id) from performance_schema.threads
		join performance_schema.variables_by_thread using (thread_id)
		where processlist_user = 'shop' and variable_name = 'wait_timeout' and variable_value < @@global.wait_timeout`)
		for id := range strings.SplitSeq(expiring, ",") {
			_, _ = d.a.admin.Exec("kill " + id) // it may have ended
		}
		d.switchOver()
		d.moveAddress(d.b)
		d.app.write(d.b, 20)
	})
	d.verify()
}
