package migration

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/migrate"
)

type setStatusView struct {
	Set    migrate.Set `json:"set"`
	Copies bool        `json:"copies,omitempty"`
	StatusView
}

// setStatus is the result of migrate status for one set.
type setStatus struct {
	setStatusView
	state   migrate.State
	problem error
	needed  bool // see coveredSet
	code    int  // applies only if the set is needed
	next    string
}

// printStatuses reports the most urgent set at the top level of the JSON output.
func printStatuses(t *selection.Table, all []setStatus) (*output.Result, error) {
	worst := slices.MaxFunc(all, func(x, y setStatus) int { return x.urgency() - y.urgency() })
	view := struct {
		StatusView
		Sets []setStatusView `json:"sets,omitempty"`
	}{StatusView: worst.StatusView}
	if !worst.needed { // the top level says whether a start can use the tables
		view.StatusView = all[0].StatusView
	}
	if len(all) > 1 {
		for _, s := range all {
			view.Sets = append(view.Sets, s.setStatusView)
		}
	}
	r := t.Result(view, func(w io.Writer) {
		for i, s := range all {
			if i > 0 && s.problem == nil { // a login that lacks the privileges of a feature would see its tables as missing
				s.Drift = nil
			}
			s.write(w, len(all) == 1)
		}
	}, worst.next)
	if worst.code == command.ExitOK || !worst.needed {
		return r, nil
	}
	return r, &command.ExitError{Code: worst.code}
}

// urgency ranks a current set lowest, then an optional upgrade, then a problem that does not stop the start, and then the exit codes.
func (s setStatus) urgency() int {
	switch {
	case s.code == command.ExitOK && s.Version == s.Newest:
		return 0
	case s.code == command.ExitOK:
		return 1
	case !s.needed:
		return 2
	}
	return s.code
}

// absence describes the sets that do not exist.
var absence = map[migrate.Set]string{
	migrate.Stream:    "there is no outbox in this database",
	migrate.Rows:      "there is no outbox in this database",
	migrate.Inbox:     "there is no inbox in this database",
	migrate.Tasks:     "there is no task table in this database",
	migrate.Ops:       "there are no retention tables in this database",
	migrate.Capture:   "there are no capture tables in this database",
	migrate.Positions: "the stream layout is not installed in this database",
}

// write prints one line, followed by the set's pending migrations and problems. With history, it lists all migrations.
func (s setStatus) write(w io.Writer, history bool) {
	fmt.Fprintf(w, "%s: ", setLabel(s.Set, s.Copies))
	switch s.Version {
	case 0:
		fmt.Fprintln(w, absence[s.Set])
	case s.Newest:
		fmt.Fprintf(w, "version %d (latest)\n", s.Version)
	default:
		fmt.Fprintf(w, "version %d; the latest version in this build is %d\n", s.Version, s.Newest)
	}
	for _, x := range s.state.Steps {
		switch {
		case history && !x.AppliedAt.IsZero():
			fmt.Fprintf(w, "  %04d %s: applied %s\n", x.Version, x.Name, output.When(x.AppliedAt))
		case x.AppliedAt.IsZero() && (history || s.Version > 0):
			fmt.Fprintf(w, "  %04d %s: not applied\n", x.Version, x.Name)
		}
	}
	for _, d := range s.Drift {
		fmt.Fprintf(w, "  schema drift: %s\n", d)
	}
	switch {
	case s.problem == nil && len(s.Drift) > 0:
		fmt.Fprintln(w, "  these changes are compatible with the relay")
	case s.problem == nil:
	case s.State == "unreadable":
		fmt.Fprintf(w, "  a start does not need these tables, and they could not be checked: %v\n", s.problem)
	case !s.needed:
		fmt.Fprintf(w, "  a start does not need this set, but the relay cannot use it: %v\n", s.problem)
	case !errors.Is(s.problem, migrate.ErrMissing) && s.Version > 0:
		fmt.Fprintf(w, "  this version of the relay cannot start: %v\n", s.problem)
	}
}
