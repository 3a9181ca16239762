package accounts

import (
	"regexp"
	"slices"
	"strings"
)

const (
	// maxRemedies limits the changes that resolve a history, and maxCommands the commands that lead to one change.
	maxRemedies = 3 * maxEvents
	maxCommands = 5
)

type reason struct {
	Code, Severity, Destination, Message, Fix, Next string
}

var (
	// printedCommand matches a command in a fix, up to an unquoted semicolon.
	printedCommand = regexp.MustCompile(`outrider (?:'[^']*'|[^';])*`)
	shellWord      = regexp.MustCompile(`(?:'[^']*'|[^'\s])+`)
	// repeatWarning matches the fixes that announce duplicates which a preview cannot know.
	repeatWarning = regexp.MustCompile(`which repeats any of them|replaces has delivered them`)
)

// splitCommand returns the arguments of a printed command.
func splitCommand(command string) (args []string) {
	for _, word := range shellWord.FindAllString(command, -1)[1:] {
		args = append(args, strings.ReplaceAll(word, "'", ""))
	}
	return args
}

// resolve repairs the receiver, and follows the first reason of status until none is left.
func (h *history) resolve() {
	h.log("repair the receiver")
	h.receiver.repair()
	for remedies := 0; ; remedies++ {
		r, found := h.firstReason()
		if !found {
			break
		}
		h.log("status reports %s for %s: %s", r.Code, r.Destination, r.Message)
		commands := printedCommand.FindAllString(r.Fix, -1)
		if r.Next != "" {
			commands = slices.Insert(commands, 0, r.Next)
		}
		if remedies == maxRemedies || !slices.ContainsFunc(commands, func(command string) bool { return h.follow(r, command) }) {
			h.t.Fatalf("the remedies do not resolve %+v", r)
		}
		h.verify()
	}
	l := h.receiver.ledger()
	for _, d := range h.Destinations {
		for _, p := range h.events {
			if !l.ofConsumer(d.Name, p.Event).confirmed() && !h.abandoned[scriptKey{consumerOf(d.Name), p.Event}] {
				h.t.Fatalf("status reports no problem, but %s has not received event %d: %+v", d.Name, p.Event, h.accounts)
			}
		}
	}
	if left := selectAll(h.accounts, func(a account) bool { return !a.finished() }); len(left) > 0 {
		h.t.Fatalf("status reports no problem, but these events are not finished: %+v", left)
	}
}

func (h *history) firstReason() (reason, bool) {
	read := h.command
	if h.renamed { // retire requires a database connection
		read = h.run
	}
	document := read("status")
	check(h.t, h.checkCounts("status", document))
	for _, source := range decode[statusReport](h.t, document).Sources {
		for _, r := range source.Reasons {
			if r.Severity != "info" {
				return r, true
			}
		}
	}
	return reason{}, false
}

// follow runs a command and those that it suggests. It reports whether one of them has changed something.
func (h *history) follow(r reason, command string) bool {
	var previewed preview
	for range maxCommands {
		if command == "" || strings.HasPrefix(command, "outrider status") {
			return false
		}
		h.log("  $ %s", strings.ReplaceAll(command, h.dir, "."))
		args := splitCommand(strings.Replace(command, "--payload-file FILE", "--payload-file '"+h.path(editedFile)+"'", 1))
		result := h.execute(args...)
		if slices.Contains(args, "--token") {
			h.verifyResult(previewed, result)
			return true
		}
		output := h.outputOf(result)
		switch args[0] {
		case "resume":
			h.configured(args[1]).paused = false
			return true
		case "retry", "retire":
			if !slices.Contains(args, "--dry-run") {
				return true
			}
		case "show": // the operator corrects the payload that it prints
			shown := h.identify(reportOfDetails(decodeTables[eventDetails](h.t, output)).accounts[0])
			h.writeFile(editedFile, payload{Event: shown.event, Edited: true}.json())
		case "redrive", "replay", "discard":
			previewed = h.verifyPreview(output)
			h.announced[previewed.Token] = h.announced[previewed.Token] || repeatWarning.MatchString(r.Fix)
			if previewed.Token == "" && talliesOf(previewed.Ineligible)["the destination's match rejects the event"] > 0 {
				h.removeMatches()
				return true
			}
		}
		command = decode[struct{ Next string }](h.t, output).Next
	}
	return false
}

func (h *history) removeMatches() {
	for _, d := range h.Destinations {
		if d.Rejects != "" {
			h.setMatch(d, "")
		}
	}
}
