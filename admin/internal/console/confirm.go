package console

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/web"
)

// action is a change with a confirmation page. The parameter "subject" names the
// row, destination or operation that it applies to.
type action struct {
	Name, Title, Effect string
	Role                access.Role
	Reason, Rate, Note  bool // the form has this field
	Danger              bool

	global  bool   // it concerns the process, not a source
	command string // the equivalent subcommand
	flag    string // the flag of that command that takes the subject, if it is not an argument
	back    string // the page to return to; empty for the operation's page
	done    string // the notice on that page
	run     effect
	task    wording // replaces Title, Effect and done for a task
}

type wording struct{ title, effect, done string }

// cancelRequested is the view.outcome of a skip that has asked a running task to stop.
const cancelRequested = "cancel-requested"

// The view.outcome of pausing and resuming cleanup, if the result has a warning.
const (
	pauseUnrecorded  = "pause-unrecorded"
	resumeUnrecorded = "resume-unrecorded"
)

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
	self := func(ctx context.Context, v *view) (action, error) {
		shown := a.forView(v)
		if v.Title = shown.Title; a.Name != "skip" {
			return shown, nil
		}
		status, err := loadStatus(ctx, v)
		if status.DiscardWrites != "" {
			shown.Effect = strings.TrimSuffix(shown.Effect, " You can restore it later.") + " Note: " + status.DiscardWrites + "."
		}
		return shown, err
	}
	return page{Title: a.Title, Section: cmp.Or(a.back, "/operations"), template: "confirm", offline: a.global, load: from(self)}
}

func (a action) perform(ctx context.Context, v *view) (string, error) {
	err := a.run(ctx, v)
	return a.Back(v, "done", cmp.Or(v.outcome, a.Name)), err
}

// Back returns the address of the page that shows the subject.
func (a action) Back(v *view, pairs ...string) string {
	switch a.back {
	case "":
		return v.OperationURL(v.Param("subject"))
	case "/failures":
		pairs = append(pairs, "by", v.Param("by"))
	case "/event":
		pairs = append(pairs, "id", v.Param("subject"))
	}
	return v.URL(a.back, pairs...)
}

// Command returns the equivalent command line.
func (a action) Command(v *view) string {
	if a.global {
		return "outrider " + a.command
	}
	if a.command == retryWaitingCommand {
		return v.Command(a.command, "--destination", v.Param("subject"), "--class", v.Param("class"))
	}
	return v.Command(a.command, a.flag, v.Param("subject"), "--destination", v.Param("destination"))
}

// Notice describes the action that led to this page, if any.
func (v *view) Notice() string {
	switch v.Param("done") {
	case pauseUnrecorded:
		return "Cleanup is paused, but the pause may not yet protect the archives from copies of this database. Run outrider doctor to check."
	case resumeUnrecorded:
		return "Cleanup has resumed, but the record of the pause may still keep archives from expiring. Run outrider doctor for the next step."
	case cancelRequested:
		return "The cancellation was requested. The task is canceled when its handler has ended, unless its worker receives a success."
	}
	a, _ := findAction(v.Param("done"))
	return a.forView(v).done
}
