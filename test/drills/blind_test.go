package drills

import (
	"regexp"
	"slices"
	"strings"
)

// status starts a blind drill. Like an operator who knows nothing yet, it passes no flags.
func (term *terminal) status() *process {
	term.t.Helper()
	return term.startExactly("outrider status").exits(0)
}

// doctor starts a blind drill.
func (term *terminal) doctor() *process {
	term.t.Helper()
	return term.startExactly("outrider doctor").ends()
}

// ends accepts the exit code of a critical finding from doctor, and otherwise requires success.
func (p *process) ends() *process {
	p.term.t.Helper()
	if _ = p.cmd.Wait(); !strings.Contains(p.cmd.String(), "outrider doctor") || !strings.Contains(p.output(), "CRITICAL") {
		return p.exits(0)
	}
	return p.exits(exitFailed)
}

// suggestion returns the command in the line "next:", or at the end of doctor's first fix.
// Unless it is status or doctor, the runbook's page must have a command of the same kind.
func (p *process) suggestion() string {
	p.term.t.Helper()
	_, command, ok := strings.Cut(p.find(`^(?:next|  fix):(.*)$`), " outrider ")
	if !ok {
		p.term.t.Fatalf("%s suggests no command", p.cmd)
	}
	command = "outrider " + command
	known := append([]string{"outrider status", "outrider doctor"}, p.term.documented...)
	if !slices.ContainsFunc(known, func(c string) bool { return commandKind(c) == commandKind(command) }) {
		p.term.t.Fatalf("%s suggests %q, which is not on the runbook's page", p.cmd, command)
	}
	return command
}

var kindPattern = regexp.MustCompile(`^outrider \w+( --waiting| --state \w+)?`)

func commandKind(command string) string { return kindPattern.FindString(command) }

// follow runs the suggested command exactly as it is printed.
func (p *process) follow() *process {
	p.term.t.Helper()
	return p.term.startExactly(p.suggestion()).ends()
}

// resolveBlindly requires that status and doctor both name a cause first. It then follows the
// suggestions, and calls repair when they have no more to show. It runs at most three commands.
func (d *drill) resolveBlindly(cause string, repair func()) {
	d.t.Helper()
	cause = `failing since \d{4}-\S+ \(\w+\)( or earlier)?: ` + cause
	d.awaitOutput("status", cause)
	doctor := d.doctor().prints(cause)
	doctor.omits("no problems|add (relays|workers)")
	if first := doctor.find(`^(?:CRITICAL|WARNING) ([\w-]+)`); first != "delivery-failing" {
		d.t.Fatalf("the first finding is %s", first)
	}
	diagnosis := d.status().prints(`\A(source .*\n)?orders: .*` + cause).follow().prints(cause)
	if list := regexp.MustCompile(`(?m)^  list +(outrider .*)$`).FindStringSubmatch(diagnosis.output()); list != nil {
		d.startExactly(list[1]).exits(0).prints("PENDING|PUBLISHING").omits("FAILED")
	}
	repair()
	diagnosis.follow()
}
