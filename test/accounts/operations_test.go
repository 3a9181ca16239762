package accounts

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	exitPartial = 3
	editedFile  = "edited.json"
)

type tally struct {
	Name   string `json:"name"`
	Events int    `json:"events"`
}

func talliesOf(list []tally) map[string]int {
	counts := map[string]int{}
	for _, t := range list {
		counts[t.Name] = t.Events
	}
	return counts
}

type preview struct {
	Token         string  `json:"token"`
	Verb          string  `json:"verb"`
	FromArchive   bool    `json:"from_archive"`
	Events        int     `json:"events"`
	Ineligible    []tally `json:"ineligible"`
	ByDestination []tally `json:"by_destination"`
	ByVerdict     []tally `json:"by_verdict"`
	Warnings      []tally `json:"warnings"`
	Next          string  `json:"next"`

	items []item
	table string // the query string that selects it
}

type item struct {
	account
	Detail string `json:"detail"`
}

func (h *history) redrive() bool { return h.operate(h.choose(3, "FAILED"), "redrive") }

func (h *history) replay() bool { return h.operate(h.choose(3, "PUBLISHED", "EXCLUDED"), "replay") }

func (h *history) discard() bool { return h.operate(h.choose(2, "FAILED"), "discard") }

func (h *history) reroute() bool {
	chosen := h.choose(2, "FAILED")
	return h.Kind != tasks && len(chosen) > 0 && h.operate(chosen, "redrive", "--reroute", h.receiver.parkingURL(chosen[0].Destination))
}

func (h *history) edit() bool {
	chosen := h.choose(1, "FAILED")
	if len(chosen) == 0 {
		return false
	}
	h.writeFile(editedFile, payload{Event: chosen[0].event, Edited: true}.json())
	return h.operate(chosen, "redrive", "--payload-file", h.path(editedFile))
}

func (h *history) replayFromArchive() bool {
	d := pick(h, h.Destinations...)
	var choices []account
	discarded := map[string]bool{} // a replay refuses them
	for _, e := range h.archived {
		discarded[e.ID] = discarded[e.ID] || slices.Contains(slices.Collect(maps.Values(e.States)), "DISCARDED")
	}
	for _, e := range h.archived {
		a := h.identify(account{Destination: d.Name, EventID: e.ID, AggregateID: e.AggregateID, Type: e.Type})
		stored := slices.ContainsFunc(h.accounts, func(b account) bool { return b.key() == a.key() })
		if h.removed[a.key()] && !stored && !discarded[e.ID] && !d.paused && !slices.Contains(choices, a) {
			choices = append(choices, a)
		}
	}
	slices.SortFunc(choices, compareAccounts)
	return h.operate(h.sample(2, choices), "replay", "--from-archive")
}

// choose returns events of one destination that is delivering.
func (h *history) choose(limit int, states ...string) []account {
	d := pick(h, h.Destinations...)
	return h.sample(limit, selectAll(h.accounts, func(a account) bool {
		return a.Destination == d.Name && !d.paused && slices.Contains(states, a.State)
	}))
}

func (h *history) sample(limit int, choices []account) []account {
	h.random.Shuffle(len(choices), func(i, j int) { choices[i], choices[j] = choices[j], choices[i] })
	return choices[:min(len(choices), 1+h.random.IntN(limit))]
}

func (h *history) destinationFlags(destination string) []string {
	if h.Kind == tasks {
		return []string{"--tasks"}
	}
	return []string{"--destination", destination}
}

// rescript sets the responses to an event that is about to be sent again. They never make it wait.
func (h *history) rescript(a account) {
	switch {
	case h.oneIn(3):
		h.respond(a.Destination, a.event, accepted)
	case h.events[a.event-1].Slow:
		h.respond(a.Destination, a.event, pick(h, accepted, rejected))
	default:
		h.respond(a.Destination, a.event, h.script()...)
	}
}

// operate previews an operation on the chosen events, and runs it.
func (h *history) operate(chosen []account, args ...string) bool {
	if len(chosen) == 0 {
		return false
	}
	d, sends := h.configured(chosen[0].Destination), args[0] != "discard"
	h.log("%s for %s", strings.Join(args[:min(len(args), 2)], " "), d.Name)
	var ids []string
	var eligible []int
	for _, a := range chosen {
		if ids = append(ids, a.EventID); !sends || a.Type != d.Rejects {
			eligible = append(eligible, a.event)
		}
		h.chosen[scriptKey{d.Name, a.event}] = true
		h.rescript(a)
	}
	args = slices.Concat(args, h.destinationFlags(d.Name), []string{"--where", "id:" + strings.Join(ids, ","), "--dry-run"})
	run := h.command
	if slices.Contains(args, "--from-archive") { // the relay's file has no archive
		run = h.run
	}
	p := h.verifyPreview(run(args...))
	var selected []int
	for _, i := range p.items {
		selected = append(selected, i.event)
	}
	if !slices.Equal(slices.Sorted(slices.Values(selected)), slices.Sorted(slices.Values(eligible))) {
		h.t.Fatalf("the preview selects the events %v, want %v: %+v", selected, eligible, p)
	}
	if p.Token != "" {
		h.verifyResult(p, h.execute(splitCommand(p.Next)...))
	}
	return true
}

func (h *history) items(p preview) []item {
	items := decode[struct{ Items []item }](h.t, h.get("/api/v1/operations/"+p.Token+"/items"+p.table)).Items
	for n := range items {
		items[n].account = h.identify(items[n].account)
	}
	return items
}

// verifyPreview compares the verdicts of a preview with the ledger, and with those on the stored events.
func (h *history) verifyPreview(document string) preview {
	p := decode[preview](h.t, document)
	if p.Token == "" {
		return p
	}
	p.table = h.tableQuery(p.ByDestination[0].Name)
	if p.items = h.items(p); len(p.items) != p.Events {
		h.t.Fatalf("the preview counts %d events, but has the items %+v", p.Events, p.items)
	}
	if p.Verb == "discard" {
		return p
	}
	all, stored := h.receiver.ledger(), map[string]int{}
	var processed, confirmed, warned int
	for _, i := range p.items {
		l := all.of(i.Destination, i.event).normal()
		if l.processed() {
			processed++
		}
		if l.confirmed() {
			confirmed++
			h.announced[p.Token] = true // by the warnings, which are checked below
		}
		stored[h.verdicts[i.Destination+" "+i.EventID].Verdict]++
	}
	for _, w := range p.Warnings {
		warned += w.Events
	}
	switch verdicts := talliesOf(p.ByVerdict); {
	case verdicts["safe"] > p.Events-processed, verdicts["duplicates"] > confirmed, warned < processed:
		h.t.Fatalf("the receiver has processed %d and confirmed %d of %+v, but the preview is:\n%s", processed, confirmed, p.items, document)
	case !p.FromArchive && !maps.Equal(verdicts, stored):
		h.t.Fatalf("the verdicts on %+v are %v, but the preview is:\n%s", p.items, stored, document)
	}
	return p
}

// verifyResult requires that exactly those items succeed whose requests the receiver has confirmed.
func (h *history) verifyResult(p preview, r result) {
	items, succeeded := h.items(p), 0
	has := func(state string) bool {
		return slices.ContainsFunc(items, func(i item) bool { return i.State == state })
	}
	if failed := has("failed") && !has("succeeded"); failed != (r.code == 1) || r.code > 1 && r.code != exitPartial {
		h.t.Fatal(r)
	}
	sent := ledger(selectAll(h.receiver.ledger(), func(r request) bool { return r.operation == p.Token }))
	for _, i := range items {
		h.log("  event %d: %s %s", i.event, i.State, i.Detail)
		if i.State == "succeeded" {
			succeeded++
		}
		if p.FromArchive && i.State != "skipped" {
			h.restored[scriptKey{p.table, i.event}] = true
		}
		confirmed := sent.of(i.Destination, i.event).confirmed()
		if want := confirmed || p.Verb == "discard"; (i.State == "succeeded") != want || i.State == "queued" || i.State == "released" {
			h.t.Fatalf("operation %s reports %+v, but confirmed is %t", p.Token, i, confirmed)
		}
	}
	for _, r := range sent {
		if !slices.ContainsFunc(items, func(i item) bool { return i.event == r.Event && i.Destination == r.destination }) {
			h.t.Fatalf("operation %s did not preview the request %v", p.Token, r)
		}
	}
	progress := decode[struct{ Progress struct{ Succeeded int } }](h.t, r.stdout).Progress
	if progress.Succeeded != succeeded || (r.code == 0) != (succeeded == len(items)) {
		h.t.Fatalf("%s, but %v", fmt.Sprint(succeeded, " of ", len(items), " items succeeded"), r)
	}
}
