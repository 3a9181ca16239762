//go:build linux

package failover

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

type statusReport struct {
	Sources []struct {
		Name         string
		NeedsRebase  bool `json:"needs_rebase"`
		Destinations []ops.DestinationStatus
	}
}

// awaitDelivery waits until every destination has the events.
func (d *deployment) awaitDelivery(events []event) {
	d.t.Helper()
	inspected := time.Now()
	await(d.t, func() error {
		for _, r := range d.relays {
			r.supervise()
		}
		err := d.receiver.checkComplete(events)
		if err != nil && d.lostCommits && time.Since(inspected) > 2*time.Second {
			err = errors.Join(err, d.applyRemedy())
			inspected = time.Now()
		}
		return err
	})
}

// applyRemedy rebases a source if status asks for that.
func (d *deployment) applyRemedy() error {
	var status statusReport
	if err := d.query(&status, "status"); err != nil {
		return err
	}
	for _, s := range status.Sources {
		if s.NeedsRebase {
			d.t.Logf("%s needs a rebase", s.Name)
			d.stopRelays()
			d.step("rebase %s", s.Name)
			await(d.t, func() error { return d.query(nil, "rebase", "--source", s.Name) }) // until the leases have expired
			d.startRelays()
		}
	}
	return nil
}

// verify compares the receiver with the primary's ledger, and the commands with the receiver.
func (d *deployment) verify() {
	d.t.Helper()
	d.step("verify")
	primary := d.app.primary.Load()
	d.awaitDelivery(d.app.ledger(primary))
	for _, r := range d.relays {
		await(d.t, func() error {
			r.supervise()
			return r.checkStarted()
		})
	}
	if d.Retention {
		d.run("cleanup", "pause", "--reason", "keep some events to explain")
	}
	d.awaitDelivery(d.app.write(primary, 3))
	ledger := d.app.ledger(primary)
	if d.Kind != tasks {
		check(d.t, d.receiver.checkOrder(ledger))
	}
	committed := ledger
	if d.lostCommits {
		committed = slices.Concat(ledger, d.app.ledger(d.a))
	}
	check(d.t, d.receiver.checkIdentity(committed))
	await(d.t, d.checkStatus)
	for _, destination := range d.Destinations() {
		await(d.t, func() error { return d.checkReports(destination, len(ledger)) })
	}
	for _, r := range d.relays {
		if !d.lostCommits && strings.Contains(r.log(), "outrider rebase") {
			d.t.Errorf("%s asked for a rebase, although no commit was lost", r.name)
		}
	}
}

// checkStatus requires that status reports no unfinished event.
func (d *deployment) checkStatus() error {
	var status statusReport
	if err := d.query(&status, "status"); err != nil {
		return err
	}
	finished := 0
	for _, s := range status.Sources {
		for _, got := range s.Destinations {
			if !s.NeedsRebase && got.Pending.N+got.Publishing.N+got.Waiting.N+got.Failed.N+got.Excluded.N == 0 {
				finished++
			}
		}
	}
	if finished != len(d.Destinations()) {
		return fmt.Errorf("all events have arrived, but status reports %+v", status)
	}
	return nil
}

// checkReports compares list with the receiver for all events, and explain for two of them.
func (d *deployment) checkReports(destination string, committed int) error {
	var list struct{ Entries []ops.Event }
	if err := d.query(&list, "list", "--destination", destination, "--reverse", "--limit", "1000"); err != nil {
		return err
	}
	listed := list.Entries
	if len(listed) == 0 || !d.Retention && len(listed) != min(committed, 1000) {
		return fmt.Errorf("list has %d of %d events for %s", len(listed), committed, destination)
	}
	receipts := d.receiver.received()
	agrees := func(e ops.Event) bool {
		n, err := strconv.Atoi(e.AggregateID)
		return err == nil && e.State == "PUBLISHED" && e.Delivery == store.DeliveryConfirmed && slices.Contains(receipts, receipt{destination, n, e.EventID})
	}
	for _, e := range listed {
		if !agrees(e) {
			return fmt.Errorf("list disagrees with the receiver: %+v", e)
		}
	}
	for _, e := range []ops.Event{listed[0], listed[len(listed)/2]} {
		var report struct{ Explanations []ops.Explanation }
		if err := d.query(&report, "explain", e.EventID, "--destination", destination); err != nil {
			return err
		}
		if got := report.Explanations; len(got) != 1 || got[0].Event.Row != e.Row || !agrees(got[0].Event) || got[0].Resend.Delivered != "yes" {
			return fmt.Errorf("explain %s disagrees with the receiver: %+v", e.EventID, got)
		}
	}
	return nil
}
