package console

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

// action is a change with a confirmation page. The parameter "subject" names the
// row, destination or operation that it applies to.
type action struct {
	Name, Title, Effect string
	Role                access.Role
	Reason, Rate, Note  bool // the form has this field
	Danger              bool

	reach   reach
	command string // the equivalent subcommand
	flag    string // the flag of that command that takes the subject, if it is not an argument
	back    string // the page to return to; empty for the operation's page
	done    string // the notice on that page
	run     effect
	task    wording // replaces Title, Effect and done for a task

	// describe, if set, adds what the action covers to its confirmation page.
	describe func(context.Context, *view, *prompt) error
	// report, if set, completes the notice from the data of the page to return to.
	report func(*view, *notice)
}

// prompt is the content of a confirmation page.
type prompt struct {
	action
	Warnings []string
	Cleanup  []ops.CleanupJob // the jobs that the action covers
	rows     []ops.Event      // the deliveries that it changes directly
}

// notice is the result of an action.
type notice struct {
	Tone  string
	Lines []string
}

func (n *notice) warn(line string) { n.Tone, n.Lines = "warn", append(n.Lines, line) }

type wording struct{ title, effect, done string }

// cancelRequested is the view.outcome of a skip that has asked a running task to stop.
const cancelRequested = "cancel-requested"

// forView returns the action as it is worded for the view's table.
func (a action) forView(v *view) action {
	if v.Tasks && a.task.title != "" {
		a.Title, a.Effect, a.done = a.task.title, a.task.effect, a.task.done
	}
	return a
}

type effect func(context.Context, *view) error

var confirmPage = page{Title: "Confirm", template: "confirm", offline: true, load: func(ctx context.Context, v *view) error {
	a, ok := findAction(v.id)
	if !ok {
		return web.NewProblem(http.StatusNotFound, "there is no such action", "")
	}
	v.page = a.page()
	return v.load(ctx, v)
}}

func findAction(name string) (action, bool) {
	for _, a := range actions() {
		if a.Name == name {
			return a, true
		}
	}
	return action{}, false
}

func (a action) page() page {
	self := func(ctx context.Context, v *view) (p prompt, err error) {
		p.action = a.forView(v)
		if v.Title = p.Title; a.describe != nil && v.service != nil {
			err = a.describe(ctx, v, &p)
		}
		return p, err
	}
	return page{Title: a.Title, Section: cmp.Or(a.back, "/operations"), template: "confirm", offline: a.reach == wholeProcess, load: from(self)}
}

func (a action) perform(ctx context.Context, v *view) (string, error) {
	err := a.run(ctx, v)
	return a.Back(v, "done", cmp.Or(v.outcome, a.Name), "changed", strings.Join(v.changed, ",")), err
}

// Back returns the address of the page that shows the subject.
func (a action) Back(v *view, pairs ...string) string {
	switch a.back {
	case "":
		return v.OperationURL(v.Param("subject"))
	case "/failures":
		pairs = append(pairs, "by", v.Param("by"))
	case "/batch":
		pairs = append(pairs, "name", v.Params.Get("subject"))
	case "/event":
		pairs = append(pairs, "id", v.Param("subject"))
	}
	return v.URL(a.back, pairs...)
}

// Command returns the equivalent command line.
func (a action) Command(v *view) string {
	if a.command == retryWaitingCommand {
		return v.Command(a.command, "--destination", v.Param("subject"), "--class", v.Param("class"))
	}
	if a.OfAllWorkers(v) {
		return v.Command(a.command + " --all-workers")
	}
	return v.command(a.reach, a.command, a.flag, v.Params.Get("subject"), "--destination", v.Param("destination"))
}

// OfAllWorkers reports whether the action pauses or resumes all workers.
func (a action) OfAllWorkers(v *view) bool {
	return v.Tasks && (a.Name == "pause" || a.Name == "resume") && v.Param("subject") == ops.AllWorkers
}

// Notice describes the action that led to this page. It returns nil if there was none.
func (v *view) Notice() *notice {
	if v.Param("done") == cancelRequested {
		return &notice{"good", []string{"The cancellation was requested. The task is canceled when its handler has ended, unless its worker receives a success."}}
	}
	name, unrecorded := strings.CutSuffix(v.Param("done"), unrecordedSuffix)
	a, _ := findAction(name)
	if a = a.forView(v); a.done == "" {
		return nil
	}
	n := &notice{"good", []string{a.done}}
	if a.report != nil {
		a.report(v, n)
	}
	if warning := unrecordedWarnings[name]; unrecorded && warning != "" {
		n.warn(warning)
	}
	return n
}
