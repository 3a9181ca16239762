package drills

import (
	"regexp"
	"slices"
	"strings"
)

// status starts a blind drill.
func (d *drill) status() *process {
	d.t.Helper()
	p := d.startBlindly("outrider status").exits(0)
	causes, words := strings.Count(p.output(), "\n  fix: "), 0
	for line := range strings.Lines(p.output()) {
		if !strings.Contains(strings.TrimSpace(line), "  ") { // not a row of a table
			words += len(strings.Fields(line))
		}
	}
	if words > maxCauseWords*max(causes, 1) || exactTime.MatchString(p.output()) {
		d.t.Errorf("status has %d words for %d causes, or an exact time:\n%s", words, causes, p.output())
	}
	return p
}

// maxCauseWords limits what status prints for one cause beside its tables.
const maxCauseWords = 50

var exactTime = regexp.MustCompile(`\s\d{4}-\d\d-\d\dT`) // a filter can have one

// doctor starts a blind drill.
func (d *drill) doctor() *process {
	d.t.Helper()
	return d.startBlindly("outrider doctor").ends()
}

// startBlindly passes no flags, like an operator who knows nothing yet. The exception is
// --tasks for a Go worker, which the configuration does not mention.
func (d *drill) startBlindly(command string) *process {
	d.t.Helper()
	if d.httpWorker {
		return d.startExactly(command)
	}
	return d.start(command)
}

// ends accepts the exit code of a critical finding from doctor, and otherwise requires success.
func (p *process) ends() *process {
	p.term.t.Helper()
	if _ = p.cmd.Wait(); !strings.Contains(p.cmd.String(), "outrider doctor") || !strings.Contains(p.output(), "CRITICAL") {
		return p.exits(0)
	}
	return p.exits(exitFailed)
}

// suggestion returns the command in the line "next:", or in doctor's first fix.
func (p *process) suggestion() string {
	p.term.t.Helper()
	if strings.Contains(p.cmd.String(), "outrider doctor") {
		return p.commandAfter(`^  fix:`)
	}
	return p.commandAfter(`^next:`)
}

// commandAfter returns the first command that follows a label on its line. Unless it is
// status, doctor or migrate, the runbook's page must have a command of the same kind.
func (p *process) commandAfter(label string) string {
	p.term.t.Helper()
	_, command, ok := strings.Cut(p.find(label+`(.*)$`), " outrider ")
	if !ok {
		p.term.t.Fatalf("%s suggests no command", p.cmd)
	}
	command = "outrider " + shellCommand.FindString(command)
	known := append([]string{"outrider status", "outrider doctor", "outrider migrate"}, p.term.documented...)
	if !slices.ContainsFunc(known, func(c string) bool { return commandKind(c) == commandKind(command) }) {
		p.term.t.Fatalf("%s suggests %q, which is not on the runbook's page", p.cmd, command)
	}
	return command
}

var (
	kindPattern  = regexp.MustCompile(`^outrider \w+( --waiting| --state \w+)?`)
	shellCommand = regexp.MustCompile(`^('[^']*'|[^';])*`) // up to an unquoted semicolon
	reasonFlag   = regexp.MustCompile(` --reason ('[^']*'|"[^"]*"|TEXT)`)
)

func commandKind(command string) string { return kindPattern.FindString(command) }

// expects reports whether a command is the next one of the procedure, apart from its
// reason, --tasks and the values of placeholders.
func (term *terminal) expects(command string) bool {
	if len(term.expected) == 0 {
		return false
	}
	pattern := regexp.QuoteMeta(reasonFlag.ReplaceAllString(term.expected[0], ""))
	pattern = placeholder.ReplaceAllLiteralString(pattern, `('[^']*'|[^'\s])+`)
	command = strings.Replace(reasonFlag.ReplaceAllString(command, ""), " --tasks", "", 1)
	return regexp.MustCompile("^" + pattern + "$").MatchString(command)
}

// correctedFile is the operator's value for the placeholder in --payload-file FILE.
const correctedFile = "fixed.json"

// startPrinted runs a printed command. It supplies only the procedure's reason and a file name.
func (term *terminal) startPrinted(command string) *process {
	term.t.Helper()
	if term.expects(command) {
		command = reasonFlag.ReplaceAllString(command, "") + reasonFlag.FindString(term.expected[0])
	}
	return term.startExactly(strings.Replace(command, "--payload-file FILE", "--payload-file "+correctedFile, 1))
}

// follow runs the suggested command.
func (p *process) follow() *process {
	p.term.t.Helper()
	return p.term.startPrinted(p.suggestion()).ends()
}

// choose runs the command that follows a label, where the output offers several.
func (p *process) choose(label string) *process {
	p.term.t.Helper()
	return p.term.startPrinted(p.commandAfter(label)).ends()
}

// fixOf returns the label of the fix for one of doctor's findings.
func fixOf(code string) string { return `^(?:CRITICAL|WARNING) ` + code + `\b.*\n.*\n  fix:` }

// resolveBlindly requires that status and doctor both name a cause first. It then follows the
// suggestions, and calls repair when they have no more to show. It runs at most three commands.
func (d *drill) resolveBlindly(cause string, repair func()) {
	d.t.Helper()
	cause = `failing( for (at least )?\w+)?: ` + cause
	d.awaitOutput("status", cause)
	doctor := d.doctor().prints(cause)
	doctor.omits("no problems|add (relays|workers)")
	if first := doctor.find(`^(?:CRITICAL|WARNING) ([\w-]+)`); first != "delivery-failing" {
		d.t.Fatalf("the first finding is %s", first)
	}
	diagnosis := d.status().prints(`\A(source .*\n)?(at least )?\d+ (events? for orders|(\w+ )?tasks?) .*` + cause).follow().prints(cause)
	if list := regexp.MustCompile(`(?m)^  list +(outrider .*)$`).FindStringSubmatch(diagnosis.output()); list != nil {
		d.startExactly(list[1]).exits(0).prints("PENDING|PUBLISHING|Queued|Retrying|Running").omits("FAILED|Failed")
	}
	repair()
	if strings.Contains(diagnosis.output(), "\nnext: outrider show ") { // for tasks, whose attempts an early retry would use
		diagnosis.choose(`^  after the repair`)
		return
	}
	diagnosis.follow()
}
