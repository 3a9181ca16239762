package accounts

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// The JSON types of this package are written out, instead of imported, so that they also fix the field names.

// account is what a list reports about one event and destination.
type account struct {
	Destination string `json:"destination"`
	Row         string `json:"row"`
	EventID     string `json:"event_id"`
	AggregateID string `json:"aggregate_id"`
	Type        string `json:"type"`
	State       string `json:"state"`
	Reason      string `json:"reason"`
	Delivery    string `json:"delivery"`

	event int
}

func (a account) key() scriptKey { return scriptKey{consumerOf(a.Destination), a.event} }

func (a account) finished() bool {
	return a.State == "PUBLISHED" || a.State == "EXCLUDED" || a.State == "DISCARDED"
}

func compareAccounts(a, b account) int {
	return cmp.Or(cmp.Compare(a.Destination, b.Destination), cmp.Compare(a.event, b.event), cmp.Compare(a.Row, b.Row))
}

type verdict struct {
	Verdict    string `json:"verdict"`
	Delivered  string `json:"delivered"`
	Content    string `json:"content"`
	ReroutedTo string `json:"rerouted_to"`
	Text       string `json:"text"`
}

// identify adds the number of the event. It names the destination of a task after the worker.
func (h *history) identify(a account) account {
	if h.Kind == tasks {
		a.Destination, a.AggregateID = h.Destinations[0].Name, strings.TrimPrefix(a.EventID, taskIDPrefix)
	}
	if a.State == "PENDING" && a.Reason == "retry" { // as list and show name it
		a.State = "WAITING"
	}
	if n, err := strconv.Atoi(a.AggregateID); err == nil {
		h.numbers[a.EventID] = n
	}
	if a.event = h.numbers[a.EventID]; a.event == 0 {
		h.t.Fatalf("no event was enqueued for %+v", a)
	}
	return a
}

// listed is an account with the fields that show whether it is about to change.
type listed struct {
	account
	BlockedBy string  `json:"blocked_by"`
	OriginRow string  `json:"origin_row"`
	DueIn     float64 `json:"due_in_seconds"`
}

// tables returns the query string of each table.
func (h *history) tables() (queries []string) {
	for _, d := range h.Destinations {
		queries = append(queries, h.tableQuery(d.Name))
	}
	return slices.Compact(queries)
}

// list reads all accounts from the API. The error reports that the relay has work left.
func (h *history) list() (accounts []account, unsettled error) {
	for _, table := range h.tables() {
		events := decode[struct{ Events []listed }](h.t, h.get("/api/v1/events"+table+"&limit=1000")).Events
		stuck := func(e listed) bool {
			return e.State == "FAILED" || e.State == "WAITING" && e.DueIn > testkit.Patience.Seconds()
		}
		for _, e := range events {
			a := h.identify(e.account)
			blocked := slices.ContainsFunc(events, func(head listed) bool {
				return head.Row == e.BlockedBy && head.Destination == e.Destination && stuck(head)
			})
			if !a.finished() && !stuck(e) && !blocked && h.delivers(a.Destination) {
				unsettled = fmt.Errorf("the relay has not finished %+v", e)
			}
			accounts = append(accounts, a)
		}
	}
	slices.SortFunc(accounts, compareAccounts)
	return accounts, unsettled
}

func (h *history) settle() (accounts []account) {
	testkit.Eventually(h.t, func() (err error) {
		accounts, err = h.list()
		for _, d := range h.Destinations {
			for _, p := range h.events {
				if !h.removed[scriptKey{consumerOf(d.Name), p.Event}] &&
					!slices.ContainsFunc(accounts, func(a account) bool { return a.Destination == d.Name && a.event == p.Event }) {
					return fmt.Errorf("event %d is not listed for %s", p.Event, d.Name)
				}
			}
		}
		return err
	})
	return accounts
}

// verify compares the reports with the ledger and with each other. A disagreement counts
// only if nothing changed while the reports were read.
func (h *history) verify() {
	for h.accounts = h.settle(); ; {
		l := h.receiver.ledger()
		changed, err := h.checkEvents(l)
		if err = errors.Join(err, h.checkRepeats(l)); err == nil {
			err = h.checkReports(changed)
		}
		if err == nil {
			break
		}
		earlier := h.accounts
		if h.accounts = h.settle(); slices.Equal(h.accounts, earlier) && len(h.receiver.ledger()) == len(l) {
			h.t.Fatal(err)
		}
	}
	for _, a := range h.accounts {
		if d := h.configured(a.Destination); a.State == "DISCARDED" || d != nil && a.Type == d.Rejects {
			h.abandoned[a.key()] = true
		}
	}
}

// checkEvents compares each account with the ledger. It reads the verdicts from the API, and
// returns the events for which it has done so: those whose accounts or requests have changed.
func (h *history) checkEvents(l ledger) (changed [][]account, err error) {
	for _, p := range h.events {
		accounts := selectAll(h.accounts, func(a account) bool { return a.event == p.Event })
		facts := fmt.Sprint(accounts, selectAll(l, func(r request) bool { return r.Event == p.Event }))
		if len(accounts) == 0 || h.checked[p.Event] == facts && !h.exhaustive {
			continue
		}
		r := h.getEvent(accounts)
		problems := h.sameAccounts("GET /events/ID", r.accounts, accounts)
		for n, a := range r.accounts {
			a = h.identify(a)
			h.verdicts[a.Destination+" "+a.EventID] = r.verdicts[n]
			problems = errors.Join(problems, h.checkDelivery(l, a), h.checkVerdict(l, a, r.verdicts[n]))
		}
		if problems == nil {
			h.checked[p.Event] = facts
		}
		changed, err = append(changed, accounts), errors.Join(err, problems)
	}
	return changed, err
}

// sameAccounts ignores the row IDs of copies, for which commands print those of the adopted table.
func (h *history) sameAccounts(report string, got, want []account) error {
	normalize := func(accounts []account) (sorted []account) {
		for _, a := range accounts {
			if a = h.identify(a); h.Kind == copies && a.Destination != h.Destinations[0].Name {
				a.Row, a.Reason = "", strings.TrimRight(a.Reason, "0123456789")
			}
			sorted = append(sorted, a)
		}
		slices.SortFunc(sorted, compareAccounts)
		return sorted
	}
	if got, want := normalize(got), normalize(want); !slices.Equal(got, want) {
		return fmt.Errorf("%s disagrees with GET /events:\n got %+v\nwant %+v", report, got, want)
	}
	return nil
}
