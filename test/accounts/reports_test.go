package accounts

import (
	"errors"
	"fmt"
	"html"
	"slices"
	"strings"
)

// checkReports compares the other commands and routes with the accounts and the verdicts of the API.
// Unless the history is exhaustive, it selects one report, because they take most of the test's time.
func (h *history) checkReports(events [][]account) (err error) {
	onTables := []func() error{h.checkList, h.checkFailures, h.checkStatus, h.checkStatusRoute}
	onEvent := []func([]account) error{h.checkShow, h.checkExplain, h.checkExplanationRoute, h.checkPage}
	switch n := h.sampling.IntN(len(onTables)); {
	case h.exhaustive:
	case len(events) == 0 || h.sampling.IntN(3) == 0:
		onTables, onEvent = onTables[n:n+1], nil
	default:
		onTables, onEvent, events = nil, onEvent[n:n+1], events[h.sampling.IntN(len(events)):][:1]
	}
	for _, report := range onTables {
		err = errors.Join(err, report())
	}
	for _, report := range onEvent {
		for _, accounts := range events {
			err = errors.Join(err, report(accounts))
		}
	}
	return err
}

// command runs a command that must succeed. It mostly uses --server, which is cheaper than new connections.
func (h *history) command(args ...string) string {
	if h.sampling.IntN(6) == 0 {
		return h.run(args...)
	}
	return h.outputOf(h.execute(append(args, "--server", h.console)...))
}

func (h *history) checkList() error {
	var got []account
	for _, table := range decodeTables[struct{ Entries []account }](h.t, h.command("list", "--limit", "1000")) {
		got = append(got, table.Entries...)
	}
	return h.sameAccounts("list", got, h.accounts)
}

type count struct{ N int }

func (h *history) checkFailures() error {
	total, failed := 0, selectAll(h.accounts, func(a account) bool { return a.State == "FAILED" })
	for _, table := range decodeTables[struct{ Total count }](h.t, h.command("failures")) {
		total += table.Total.N
	}
	if total != len(failed) {
		return fmt.Errorf("failures counts %d events, but the list has %+v", total, failed)
	}
	return nil
}

type statusReport struct {
	Sources []struct {
		Destinations []struct {
			Name                     string
			Pending, Waiting, Failed count
			Leases                   []struct{ Held bool }
		}
		Reasons []reason
	}
}

func (h *history) checkStatus() error { return h.checkCounts("status", h.command("status")) }

func (h *history) checkStatusRoute() error {
	return h.checkCounts("GET /status", h.get("/api/v1/status"))
}

func (h *history) checkCounts(report, document string) error {
	counts := map[string]int{}
	for _, a := range selectAll(h.accounts, func(a account) bool { return !a.finished() }) {
		counts[a.Destination+" "+a.State]++
	}
	for _, source := range decode[statusReport](h.t, document).Sources {
		for _, d := range source.Destinations {
			if h.Kind == tasks {
				d.Name = h.Destinations[0].Name
			}
			counts[d.Name+" PENDING"] -= d.Pending.N
			counts[d.Name+" WAITING"] -= d.Waiting.N
			counts[d.Name+" FAILED"] -= d.Failed.N
		}
	}
	for name, n := range counts {
		if n != 0 {
			return fmt.Errorf("the count of %s in %s is wrong by %d: %+v\n%s", name, report, -n, h.accounts, document)
		}
	}
	return nil
}

type eventDetails struct {
	Events []struct {
		Destinations []account
		Resend       map[string]verdict
	}
}

type explanations struct {
	Explanations []struct {
		Event  account
		Resend verdict
	}
}

// eventReport is what one command or route reports about an event. It has a verdict for each account.
type eventReport struct {
	accounts []account
	verdicts []verdict
}

func reportOfDetails(tables []eventDetails) (r eventReport) {
	for _, table := range tables {
		for _, e := range table.Events {
			for _, a := range e.Destinations {
				r.accounts, r.verdicts = append(r.accounts, a), append(r.verdicts, e.Resend[a.Destination])
			}
		}
	}
	return r
}

func reportOfExplanations(tables []explanations) (r eventReport) {
	for _, table := range tables {
		for _, x := range table.Explanations {
			r.accounts, r.verdicts = append(r.accounts, x.Event), append(r.verdicts, x.Resend)
		}
	}
	return r
}

// tablesOf returns the query string of each table that has one of an event's accounts.
func (h *history) tablesOf(accounts []account) (queries []string) {
	for _, a := range accounts {
		queries = append(queries, h.tableQuery(a.Destination))
	}
	return slices.Compact(queries)
}

func getTables[T any](h *history, accounts []account, route string) (tables []T) {
	for _, table := range h.tablesOf(accounts) {
		tables = append(tables, decode[T](h.t, h.get("/api/v1/events/"+accounts[0].EventID+route+table)))
	}
	return tables
}

func (h *history) getEvent(accounts []account) eventReport {
	return reportOfDetails(getTables[eventDetails](h, accounts, ""))
}

func (h *history) checkShow(accounts []account) error {
	return h.sameReport("show", reportOfDetails(decodeTables[eventDetails](h.t, h.command("show", accounts[0].EventID))), accounts)
}

func (h *history) checkExplain(accounts []account) error {
	return h.sameReport("explain", reportOfExplanations(decodeTables[explanations](h.t, h.command("explain", accounts[0].EventID))), accounts)
}

func (h *history) checkExplanationRoute(accounts []account) error {
	return h.sameReport("GET /events/ID/explanation", reportOfExplanations(getTables[explanations](h, accounts, "/explanation")), accounts)
}

func (h *history) sameReport(name string, r eventReport, accounts []account) error {
	err := h.sameAccounts(name, r.accounts, accounts)
	for n, a := range r.accounts {
		if want := h.verdicts[h.identify(a).Destination+" "+a.EventID]; r.verdicts[n] != want {
			err = errors.Join(err, fmt.Errorf("%s disagrees with GET /events/ID on %+v:\n got %+v\nwant %+v", name, a, r.verdicts[n], want))
		}
	}
	return err
}

func (h *history) checkPage(accounts []account) error {
	// The console caches a page for a moment. It ignores the spaces after an ID, but its cache does not.
	h.pages++
	id, page := accounts[0].EventID+strings.Repeat("+", h.pages), ""
	for _, table := range h.tablesOf(accounts) {
		page += html.UnescapeString(h.get("/event" + table + "&id=" + id))
	}
	for _, a := range accounts {
		if v := h.verdicts[a.Destination+" "+a.EventID]; !strings.Contains(page, " again? "+answers[v.Verdict]+".</b> "+v.Text+"</span>") {
			return fmt.Errorf("the console's page of %+v lacks the verdict %q", a, v.Text)
		}
	}
	return nil
}

// answers has the word with which the console begins each verdict.
var answers = map[string]string{"safe": "Yes", "may_duplicate": "Maybe", "duplicates": "No", "impossible": "No", "unnecessary": "Not needed"}
