package accounts

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

const maxEvents = 10

// history is a deployment, and what the test knows about it apart from the ledger.
type history struct {
	*deployment
	// random decides the steps, and sampling which reports are read and how commands connect.
	random, sampling *rand.Rand
	exhaustive       bool // all reports on all events are read after each step
	steps            []string
	pages            int // requests for the console

	events  []payload
	numbers map[string]int // by event ID

	// The reports after the last step.
	accounts []account
	verdicts map[string]verdict // by destination and event ID
	checked  map[int]string     // for each event, the facts with which its verdicts were compared

	// removed has the events that cleanup has deleted, and restored those that were then replayed from an archive.
	removed, restored map[scriptKey]bool
	// unrecorded has the events whose first attempt has no record.
	unrecorded map[scriptKey]bool
	// abandoned has the events that a match has rejected or that were discarded, so that they need not arrive.
	abandoned map[scriptKey]bool
	archived  map[string]archivedEvent // by line
	// announced has the operations that were known to repeat a confirmed event.
	announced map[string]bool
	// chosen has the events that the operator, and not a remedy, has selected for a destination.
	chosen  map[scriptKey]bool
	renamed bool
}

// action returns false, without any effect, if it does not apply to the source or its present state.
type action struct {
	weight int
	do     func(*history) bool
}

var actions = []action{
	{3, (*history).enqueue}, {2, (*history).changeMatch}, {1, (*history).rename}, {1, (*history).pauseOrResume}, {1, (*history).retry},
	{3, (*history).redrive}, {3, (*history).reroute}, {3, (*history).edit}, {2, (*history).discard}, {3, (*history).replay},
	{2, (*history).cleanup}, {8, (*history).replayFromArchive},
}

func runHistory(t *testing.T, seed uint64, src source, exhaustive bool) {
	t.Helper()
	h := &history{
		random: rand.New(rand.NewPCG(seed, 0)), sampling: rand.New(rand.NewPCG(seed, 1)), exhaustive: exhaustive,
		numbers: map[string]int{}, verdicts: map[string]verdict{}, checked: map[int]string{}, archived: map[string]archivedEvent{},
		removed: map[scriptKey]bool{}, restored: map[scriptKey]bool{}, abandoned: map[scriptKey]bool{}, unrecorded: map[scriptKey]bool{},
		chosen: map[scriptKey]bool{}, announced: map[string]bool{},
	}
	s := settings{source: src, Immediate: h.random.IntN(2), Order: pick(h, "block", "block", "skip"), Archive: !h.oneIn(4)}
	s.Destinations = []*destination{{Name: "orders", From: "earliest"}}
	if src.Kind == copies || src.Kind == stream && h.oneIn(4) {
		s.Destinations = append(s.Destinations, &destination{Name: "billing", From: "earliest"})
	}
	if src.Kind != tasks && h.oneIn(4) {
		pick(h, s.Destinations...).Rejects = "Invoice"
	}
	h.log("order: %s, immediate retries: %d, archive: %t", s.Order, s.Immediate, s.Archive)
	for _, d := range s.Destinations {
		h.log("destination %+v", *d)
	}
	h.deployment = newDeployment(t, s)
	defer h.report(seed)

	h.enqueue()
	h.verify()
	for range 4 + h.random.IntN(3) {
		h.act()
		h.verify()
	}
	h.resolve()
}

func (h *history) report(seed uint64) {
	if h.t.Failed() {
		var requests []string
		for _, r := range h.receiver.ledger() {
			requests = append(requests, r.String())
		}
		h.t.Logf("to repeat seed %d: make accounts HISTORIES=%d ARGS='-run Histories/%04d'\nsteps:\n  %s\nledger:\n  %s",
			seed, seed+1, seed, strings.Join(h.steps, "\n  "), strings.Join(requests, "\n  "))
	} else if testing.Verbose() {
		h.t.Logf("steps:\n  %s", strings.Join(h.steps, "\n  "))
	}
}

func (h *history) log(format string, args ...any) {
	h.steps = append(h.steps, fmt.Sprintf(format, args...))
}

func (h *history) oneIn(n int) bool { return h.random.IntN(n) == 0 }

func pick[T any](h *history, choices ...T) T { return choices[h.random.IntN(len(choices))] }

func (h *history) act() {
	var choices []action
	for _, a := range actions {
		choices = append(choices, slices.Repeat([]action{a}, a.weight)...)
	}
	for done := false; !done; { // a pause or a resume always applies
		done = pick(h, choices...).do(h)
	}
}

// configured returns nil for the former name of a destination.
func (h *history) configured(name string) *destination {
	if i := slices.IndexFunc(h.Destinations, func(d *destination) bool { return d.Name == name }); i >= 0 {
		return h.Destinations[i]
	}
	return nil
}

func (h *history) delivers(name string) bool {
	d := h.configured(name)
	return d != nil && !d.paused
}

// script returns up to two responses of any kind, and then a final one.
func (h *history) script() (script []response) {
	for len(script) < 2 && h.oneIn(3) {
		script = append(script, pick(h, anyResponses...))
	}
	return append(script, pick(h, finalResponses...))
}

func (h *history) respond(destination string, event int, script ...response) {
	h.receiver.respond(destination, event, script)
	h.log("  %s responds to event %d with %v", consumerOf(destination), event, script)
}

func (h *history) enqueue() bool {
	count := min(2+h.random.IntN(2), maxEvents-len(h.events))
	if len(h.events) == 0 {
		count += 2
	}
	for range count {
		p := payload{Event: len(h.events) + 1, Slow: h.oneIn(12)}
		eventType, key := pick(h, "Order", "Order", "Invoice"), pick(h, "a", "b", "c", "d", "e")
		if p.Slow { // an operation would wait for an event behind it
			eventType, key = "Slow", fmt.Sprint("slow-", p.Event)
		}
		h.log("enqueue event %d of type %s with key %s", p.Event, eventType, key)
		for _, d := range h.Destinations {
			if p.Slow {
				h.respond(d.Name, p.Event, pick(h, failedBefore, failedAfter), pick(h, accepted, rejected))
			} else if h.oneIn(2) {
				h.respond(d.Name, p.Event, h.script()...)
			}
		}
		h.events = append(h.events, p)
		h.insert(p, eventType, key)
	}
	return count > 0
}

func (h *history) changeMatch() bool {
	if h.Kind == tasks {
		return false
	}
	d := pick(h, h.Destinations...)
	if d.Rejects == "" {
		h.setMatch(d, pick(h, "Order", "Invoice"))
	} else {
		h.setMatch(d, "")
	}
	return true
}

func (h *history) setMatch(d *destination, rejects string) {
	h.log("match of %s rejects type %q", d.Name, rejects)
	h.stopRelay()
	d.Rejects = rejects
	h.startRelay()
}

// rename uses from: now, and so excludes the stored events. The destination that marks the rows of a table cannot be renamed in this way.
func (h *history) rename() bool {
	d := h.Destinations[len(h.Destinations)-1]
	if h.renamed || d.paused || h.Kind == rows || h.Kind == adopted || h.Kind == tasks {
		return false
	}
	h.log("stop the relay")
	h.stopRelay()
	if h.oneIn(2) {
		h.enqueue()
	}
	h.log("rename %s, and start the relay", d.Name)
	d.Name, d.From, h.renamed = d.Name+renamedSuffix, "now", true
	h.startRelay()
	return true
}

func (h *history) pauseOrResume() bool {
	d, verb := pick(h, h.Destinations...), "resume"
	if d.paused = !d.paused; d.paused {
		verb = "pause"
	}
	h.log("%s %s", verb, d.Name)
	h.command(verb, d.Name, "--reason", "test")
	return true
}

func (h *history) retry() bool {
	choices := selectAll(h.accounts, func(a account) bool {
		return (a.State == "FAILED" || a.State == "WAITING") && h.configured(a.Destination) != nil
	})
	if len(choices) == 0 {
		return false
	}
	a := pick(h, choices...)
	h.log("retry event %d for %s", a.event, a.Destination)
	h.rescript(a)
	h.command(append([]string{"retry", a.EventID}, h.destinationFlags(a.Destination)...)...)
	return true
}

// cleanup deletes the finished events, and archives them if the history has an archive.
func (h *history) cleanup() bool {
	if !slices.ContainsFunc(h.accounts, account.finished) {
		return false
	}
	h.log("cleanup")
	time.Sleep(1100 * time.Millisecond) // the shortest retention is one second; no check depends on this
	h.run("cleanup", "run")
	remaining, _ := h.list()
	for _, a := range h.accounts {
		if slices.ContainsFunc(remaining, func(b account) bool { return b.Destination == a.Destination && b.Row == a.Row }) {
			continue
		}
		h.log("  deleted event %d for %s", a.event, a.Destination)
		if h.removed[a.key()] = true; !a.finished() {
			h.t.Fatalf("cleanup deleted %+v", a)
		}
	}
	if h.Archive && len(h.removed) > 0 {
		h.verifyArchives()
	}
	return true
}
