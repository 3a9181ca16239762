package combined

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/store"
)

// The JSON types below are written out, instead of imported, so that they also fix the field names.

// account is what Outrider reports about one event and destination.
type account struct {
	Destination string `json:"destination"`
	Row         string `json:"row"`
	EventID     string `json:"event_id"`
	Ref         string `json:"aggregate_id"`
	Type        string `json:"type"`
	State       string `json:"state"`
	Delivery    string `json:"delivery"`
}

// eventList is the output of list or of the API, which name the array differently.
type eventList struct {
	Entries []account `json:"entries"`
	Events  []account `json:"events"`
}

// accounts omits heartbeats.
func (l eventList) accounts() []account {
	return slices.DeleteFunc(slices.Concat(l.Entries, l.Events), func(a account) bool { return a.Type == heartbeat })
}

type archivedEvent struct {
	ID         string            `json:"id"`
	Ref        string            `json:"aggregate_id"`
	Type       string            `json:"type"`
	States     map[string]string `json:"states"`
	Deliveries map[string]string `json:"deliveries"`
}

func (e archivedEvent) accounts() []account {
	var l eventList
	for destination, state := range e.States {
		l.Events = append(l.Events, account{
			Destination: destination, EventID: e.ID, Ref: e.Ref, Type: e.Type, State: state, Delivery: e.Deliveries[destination],
		})
	}
	return l.accounts()
}

type eventDetails struct {
	Events []struct {
		Destinations []account `json:"destinations"`
	} `json:"events"`
}

type explanations struct {
	Explanations []struct {
		Event  account `json:"event"`
		Resend struct {
			Delivered string `json:"delivered"`
		} `json:"resend"`
	} `json:"explanations"`
}

type timelines struct {
	Traces []struct {
		Steps []struct {
			Destination string `json:"destination"`
			Delivery    string `json:"delivery"`
		} `json:"steps"`
	} `json:"traces"`
}

type statusReport struct {
	Sources []struct {
		Destinations []struct {
			Name    string      `json:"name"`
			Pending store.Count `json:"pending"`
			Failed  store.Count `json:"failed"`
		} `json:"destinations"`
	} `json:"sources"`
}

// states has the state of each stored event for the webhook, by reference.
type states map[string]string

func (s states) count(state string) (n int64) {
	for _, got := range s {
		if got == state {
			n++
		}
	}
	return n
}

// isMain reports whether a name is that of the webhook's destination or worker.
func isMain(destination string) bool { return destination == "orders" }

// ledgerOf returns what a destination has received.
func (d *deployment) ledgerOf(destination string) ledger {
	switch {
	case d.settings.Kind == tasks:
		return d.webhook.ledger("/tasks")
	case isMain(destination):
		return d.webhook.ledger("/events")
	}
	var l ledger
	for _, body := range d.copies[destination]() {
		l = append(l, receipt{ref: referenceIn(body), response: accepted})
	}
	return l
}

// delivered is the true answer to "was it delivered?", as far as a sender can know it.
func (l ledger) delivered(ref string) string {
	switch {
	case l.count(ref, accepted) > 0:
		return "yes"
	case l.count(ref, unacknowledged) > 0:
		return "maybe"
	}
	return "no"
}

// consistentDeliveries lists the values of the field delivery that agree with each answer of a
// ledger. None is not_recorded, because the current relay settles all events.
var consistentDeliveries = map[string][]string{
	"yes":   {"confirmed"},
	"maybe": {"unknown", ""},
	"no":    {"filtered", "not_delivered", "unknown", ""},
}

// contradiction returns an error if an account disagrees with the destination's ledger.
func (d *deployment) contradiction(a account) error {
	l := d.ledgerOf(a.Destination)
	truth := l.delivered(a.Ref)
	if d.settings.Kind == tasks && a.State != "PUBLISHED" && a.Delivery == "not_recorded" {
		a.Delivery = "unknown" // workers record only completion
	}
	if a.State != "PUBLISHED" && a.Delivery == "not_recorded" && truth == "no" {
		a.Delivery = "unknown" // its first attempt can share a claim with redelivered events
	}
	if !slices.Contains(consistentDeliveries[truth], a.Delivery) || a.State == "PUBLISHED" && truth != "yes" {
		return fmt.Errorf("%+v, but the ledger's answer is %q", a, truth)
	}
	if slices.ContainsFunc(l, func(r receipt) bool { return r.ref == a.Ref && r.eventID != "" && r.eventID != a.EventID }) {
		return fmt.Errorf("%+v arrived with another event ID: %v", a, l)
	}
	return nil
}

func (d *deployment) list() []account {
	d.t.Helper()
	return decode[eventList](d.t, d.run(grants.Viewer, "list", "-o", "json", "--limit", "1000")).accounts()
}

// expect waits until the webhook's events have these states and the other destinations have
// finished. It then compares the lists and counts with the ledgers, and also the reports on each
// event whose account has changed. The short form compares only the list, unless it shows a new state.
func (d *deployment) expect(want states) {
	d.t.Helper()
	reached := func(listed []account) error {
		got := states{}
		var problems []error
		for _, a := range listed {
			if isMain(a.Destination) {
				got[a.Ref] = a.State
			} else if a.State != "PUBLISHED" && a.Delivery != "filtered" {
				problems = append(problems, fmt.Errorf("not finished: %+v", a))
			}
			problems = append(problems, d.contradiction(a)) // a consumer can be behind its broker
		}
		if !maps.Equal(got, want) {
			problems = append(problems, fmt.Errorf("the states are %v, want %v", got, want))
		}
		return errors.Join(problems...)
	}
	var listed []account
	testkit.Eventually(d.t, func() error {
		// The relay's API has open connections, so it is much cheaper to poll than the command.
		page, err := d.fetch(d.adminURL()+"/api/v1/events?limit=1000", d.tokens[access.Viewer])
		if err != nil {
			return err
		}
		if err := reached(decode[eventList](d.t, page).accounts()); err != nil {
			return err
		}
		listed = d.list()
		return reached(listed)
	})

	changed := d.changedAccounts(listed)
	if len(changed) == 0 && !testkit.Full() {
		return
	}
	defer d.db.suspendDelay()()
	d.sameAccounts("list --server", listed, decode[eventList](d.t, d.remote(access.Viewer, "list", "-o", "json", "--limit", "1000").want(d.t, 0)).accounts())
	d.sameAccounts("GET /events", listed, decode[eventList](d.t, d.get(access.Viewer, "/api/v1/events?limit=1000")).accounts())
	for _, a := range changed {
		d.checkRow(a.Row, slices.DeleteFunc(slices.Clone(listed), func(other account) bool { return other.Row != a.Row }))
	}
	d.checkCounts("status", d.run(grants.Viewer, "status", "-o", "json"), want)
	d.checkCounts("GET /status", d.get(access.Viewer, "/api/v1/status"), want)
	failures := decode[struct{ Total store.Count }](d.t, d.run(grants.Viewer, "failures", "-o", "json"))
	if failures.Total.N != want.count("FAILED") {
		d.t.Errorf("failures counts %d events, but the states are %v", failures.Total.N, want)
	}
	if d.t.Failed() {
		d.t.FailNow()
	}
}

// changedAccounts returns the webhook's accounts that differ from those of the previous call.
// In the short form, one event stands for all that ever have its state and delivery.
func (d *deployment) changedAccounts(listed []account) (changed []account) {
	for _, a := range listed {
		identity := testkit.Form(account{State: a.State, Delivery: a.Delivery}, a)
		if isMain(a.Destination) && !slices.Contains(d.checked, identity) {
			changed = append(changed, a)
			d.checked = append(d.checked, identity)
		}
	}
	if testkit.Full() {
		d.checked = listed
	}
	return changed
}

func (d *deployment) sameAccounts(report string, want, got []account) {
	d.t.Helper()
	order := func(a, b account) int { return strings.Compare(a.Row+" "+a.Destination, b.Row+" "+b.Destination) }
	if want, got := slices.SortedFunc(slices.Values(want), order), slices.SortedFunc(slices.Values(got), order); !slices.Equal(got, want) {
		d.t.Errorf("%s disagrees with list:\n got %+v\nwant %+v", report, got, want)
	}
}

// checkRow compares the reports on one event with its accounts in the list.
func (d *deployment) checkRow(row string, want []account) {
	d.t.Helper()
	api := "/api/v1/events/" + row
	for report, document := range map[string]string{
		"show":       d.run(grants.Viewer, "show", row, "-o", "json"),
		"GET " + api: d.get(access.Viewer, api),
	} {
		var got []account
		for _, e := range decode[eventDetails](d.t, document).Events {
			got = append(got, e.Destinations...)
		}
		d.sameAccounts(report, want, got)
	}
	for report, document := range map[string]string{
		"explain":                     d.run(grants.Viewer, "explain", row, "-o", "json"),
		"GET " + api + "/explanation": d.get(access.Viewer, api+"/explanation"),
	} {
		d.checkExplanations(report, document, want)
	}
	d.checkTimeline("trace", d.run(grants.Viewer, "trace", row, "-o", "json"), want)
	d.checkTimeline("GET "+api+"/trace", d.get(access.Viewer, api+"/trace"), want)
}

// checkExplanations accepts "maybe" for an event that never arrived, because the stores keep only
// the last error. "yes" and "no" must be true.
func (d *deployment) checkExplanations(report, document string, want []account) {
	d.t.Helper()
	var got []account
	for _, x := range decode[explanations](d.t, document).Explanations {
		got = append(got, x.Event)
		truth := d.ledgerOf(x.Event.Destination).delivered(x.Event.Ref)
		cautious := x.Resend.Delivered == "maybe" && truth == "no" && x.Event.Delivery != "filtered"
		if x.Resend.Delivered != truth && !cautious {
			d.t.Errorf("%s answers %q for %+v, but the ledger's answer is %q", report, x.Resend.Delivered, x.Event, truth)
		}
	}
	d.sameAccounts(report, want, got)
}

// checkTimeline requires a step that reports a confirmation if, and only if, the event arrived.
func (d *deployment) checkTimeline(report, document string, want []account) {
	d.t.Helper()
	confirmed := map[string]bool{}
	for _, trace := range decode[timelines](d.t, document).Traces {
		for _, step := range trace.Steps {
			confirmed[step.Destination] = confirmed[step.Destination] || step.Delivery == "confirmed"
		}
	}
	for _, a := range want {
		if truth := d.ledgerOf(a.Destination).delivered(a.Ref); confirmed[a.Destination] != (truth == "yes") {
			d.t.Errorf("%s disagrees with the ledger's answer %q for %+v:\n%s", report, truth, a, document)
		}
	}
}

func (d *deployment) checkCounts(report, document string, want states) {
	d.t.Helper()
	heartbeats := int64(strings.Count(d.get(access.Viewer, "/api/v1/events?where=state:pending+destination:orders"), heartbeat))
	for _, source := range decode[statusReport](d.t, document).Sources {
		for _, s := range source.Destinations {
			if isMain(s.Name) {
				if s.Failed.N != want.count("FAILED") || s.Pending.N-heartbeats != want.count("PENDING") {
					d.t.Errorf("%s counts %+v, but the states are %v", report, s, want)
				}
				return
			}
		}
	}
	d.t.Errorf("%s omits the destination:\n%s", report, document)
}
