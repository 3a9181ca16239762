package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// wide says that every FAILED event is meant.
type wide struct {
	All       bool   `help:"Select all FAILED events, filtered by --destination and --class. Requires --yes."`
	Class     string `placeholder:"CLASS" help:"With --all or retry --waiting: select only this error class, as shown by list."`
	Yes       bool   `help:"With --all: apply the change. Without --yes, the events are only counted."`
	Previewed string `placeholder:"TOKEN" help:"With --all: change only the events that an earlier run counted. That run prints the token."`
}

// deed is what is done to many events.
type deed struct {
	name, would string
	do          selection.ChangeMethod
	// said is what became of them, for a sentence.
	said func(context.Context, selection.Service) string
}

var (
	retryAll = deed{"retry", "retried", selection.Service.Retry, func(ctx context.Context, svc selection.Service) string {
		return "due now; " + sender(ctx, svc, "them")
	}}
	skipAll = deed{"skip", "discarded", selection.Service.Skip, func(context.Context, selection.Service) string {
		return "discarded; their keys are unblocked"
	}}
)

// check refuses what is for --all, or not.
func (w *wide) check(t *target) error {
	switch {
	case !w.All && w.Class != "":
		return command.Usagef("--class requires --all")
	case !w.All && w.Yes:
		return command.Usagef("--yes requires --all")
	case !w.All && w.Previewed != "":
		return command.Usagef("--previewed requires --all")
	case w.All && (t.ID != "" || t.Key != ""):
		return command.Usagef("--all cannot be used with an ID or --key")
	}
	return nil
}

// BulkRows is the number of events in one transaction.
const BulkRows = 500

// OperatedAll is the result of retry --all and skip --all.
type OperatedAll struct {
	Changed      int            `json:"changed"`
	Destinations map[string]int `json:"destinations"`
}

// bulk does something to every FAILED event, so many at once, each lot in a
// transaction of its own: nobody is held up for long, and what was done stays
// done if it ends half way.
type bulk struct {
	*wide
	*target
	deed
	table       *selection.Table
	asPublished bool

	found   failedSet
	classes map[string]bool // of all that have FAILED
	done    OperatedAll

	superseded int // failed tasks that retry leaves out, because newer tasks have taken their keys
	failures   ops.RedriveSelection
	notes      map[string]int // counts the tasks to which each note about failure handlers applies
}

func (b *bulk) run() (*output.Result, error) {
	return command.WithExitCode(selection.WithService(b.table, selection.CanOperate, func(svc selection.Service) (*output.Result, error) {
		ctx, stop := signal.NotifyContext(b.table.Ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		if err := selection.CheckDestination(ctx, svc, b.Destination); err != nil {
			return nil, err
		}
		if b.Destination == "" {
			b.table.NoteFailedTasks()
		}
		b.classes, b.done.Destinations, b.notes = map[string]bool{}, map[string]int{}, map[string]int{}
		err := b.freeze(ctx, svc)
		for _, note := range slices.Sorted(maps.Keys(b.notes)) {
			b.table.Say("note: %s: %s", b.table.Count(b.notes[note]), note)
		}
		switch {
		case err != nil:
			return nil, err
		case len(b.found) == 0 && b.superseded+len(b.notes) > 0:
			return nil, outrider.WithHint(errors.New("no FAILED tasks to retry"+b.leftOut()), "list them: outrider list --state failed"+b.table.Args())
		case len(b.found) == 0:
			return nil, b.nothing(ctx, svc)
		case !b.Yes:
			return nil, b.ask(ctx, svc)
		}
		if err := b.apply(ctx, svc); err != nil {
			return nil, err
		}
		return b.table.Result(b.done, func(w io.Writer) { b.write(ctx, w, svc) }, "outrider status"+b.table.Args()), nil
	}))
}

// freeze lists the selection before anything changes. Skipping an event releases
// the next one of its key, which can fail too and must not be skipped with it.
func (b *bulk) freeze(ctx context.Context, svc selection.Service) error {
	p := ops.RowsRequest{Destination: b.Destination, State: "failed", Limit: store.MaxRows}
	for more := true; more; more = p.After != "" {
		page, err := svc.Rows(ctx, p)
		if err != nil {
			return err
		}
		for _, e := range page.Events {
			b.classes[e.Class] = true
			switch {
			case b.Class != "" && b.Class != e.Class:
			case b.name == retryAll.name && e.Task != nil && e.Task.Superseded:
				b.superseded++
			case b.name == retryAll.name && !b.admitRetry(e):
			default:
				b.found = append(b.found, failedRow{e.Destination, e.Row})
			}
		}
		p.After = page.Next
	}
	if b.Previewed == "" {
		return nil
	}
	if b.found = b.found.previewed(b.Previewed); b.found == nil {
		return outrider.WithHint(fmt.Errorf("%w: the FAILED %ss have changed since they were counted", ops.ErrRefused, b.table.Noun()), "count them again: "+b.same())
	}
	return nil
}

// admitRetry reports whether failure handlers permit the retry of a task, and counts the note that applies to it.
func (b *bulk) admitRetry(e ops.Event) bool {
	if reason := b.failures.LeavesOut(e); reason != "" {
		b.notes["left out, because "+reason]++
		return false
	}
	if note := e.RedriveNote(); note != "" {
		b.notes[note]++
	}
	return true
}

func (b *bulk) apply(ctx context.Context, svc selection.Service) error {
	var rejected []error
	notices := changeNotices{reason: b.Reason}
	for _, batch := range b.found.batches(b.Reason) {
		batch.AsPublished = b.asPublished
		r, err := b.do(svc, ctx, b.table.Actor(), batch)
		notices.print(b.table, r)
		b.done.Changed += r.Changed
		b.done.Destinations[batch.Destination] += r.Changed
		switch {
		case errors.Is(err, store.ErrRowRejected):
			rejected = append(rejected, err)
		case err != nil && b.done.Changed > 0:
			return b.halfWay(ctx, err)
		case err != nil:
			return err
		}
	}
	if len(rejected) > 0 {
		return outrider.WithHint(fmt.Errorf("%s changed; the rest remain FAILED: %w", b.changed(b.done.Changed), errors.Join(rejected...)), outrider.Hint(rejected[0]))
	}
	return nil
}

// ask reports the size of the selection and the command that changes exactly that selection.
func (b *bulk) ask(ctx context.Context, svc selection.Service) error {
	events := output.Plural(len(b.found), "FAILED "+b.table.Noun(), "FAILED "+b.table.Noun()+"s")
	list := "outrider list --state failed" + output.OptionIfSet("destination", b.Destination) + b.table.Args()
	effect := b.would
	if b.name == skipAll.name {
		s, err := selection.ReadBacklog(ctx, svc)
		if err != nil {
			return err
		}
		if s.DiscardWrites != "" {
			effect += "; " + s.DiscardWrites
		}
	}
	return outrider.WithHint(fmt.Errorf("%s would be %s%s", events, effect, b.leftOut()),
		b.same()+" --yes --previewed "+b.found.token()+", or list them first: "+list)
}

// leftOut returns a clause about the superseded tasks, or "".
func (b *bulk) leftOut() string {
	if b.superseded == 0 {
		return ""
	}
	return "; " + output.Plural(b.superseded, "task is left out, because a newer task has taken its unique key",
		"tasks are left out, because newer tasks have taken their unique keys") + " (to run one anyway: outrider retry ID" + b.table.Args() + ")"
}

// same is this command once more.
func (b *bulk) same() string {
	s := "outrider " + b.name + " --all"
	if b.Destination != "" {
		s += " --destination " + output.Quote(b.Destination)
	}
	if b.Class != "" {
		s += " --class " + output.Quote(b.Class)
	}
	if b.asPublished {
		s += " --as-published"
	}
	return s + output.OptionIfSet("reason", b.Reason) + b.table.Args()
}

// nothing says that none is meant. A class may be mistyped.
func (b *bulk) nothing(ctx context.Context, svc selection.Service) error {
	of := ""
	if b.Destination != "" {
		of = " for destination " + b.Destination
	}
	hint := "outrider status" + b.table.Args()
	if b.Class != "" && len(b.classes) > 0 {
		of += fmt.Sprintf(" with class %q", b.Class)
		delete(b.classes, "")
		hint = "error classes of the FAILED " + b.table.Noun() + "s: " + strings.Join(slices.Sorted(maps.Keys(b.classes)), ", ")
		if len(b.classes) == 0 {
			hint = "the FAILED " + b.table.Noun() + "s have no recorded class; to list them: outrider list --state failed" + b.table.Args()
		}
	}
	if b.name == retryAll.name && hasWaiting(ctx, svc, b.Destination, b.Class) {
		hint = "matching " + b.table.Noun() + "s wait for their next attempt; to make them due now: outrider retry --waiting" +
			output.OptionIfSet("destination", b.Destination) + output.OptionIfSet("class", b.Class) + b.table.Args()
	}
	return outrider.WithHint(fmt.Errorf("no FAILED %ss%s", b.table.Noun(), of), hint)
}

// halfWay says how far it came.
func (b *bulk) halfWay(ctx context.Context, err error) error {
	hint := outrider.Hint(err)
	if ctx.Err() != nil {
		err, hint = errors.New("interrupted"), ""
	}
	if hint != "" {
		hint += "; "
	}
	hint += "completed batches are committed; to continue: " + b.same() + " --yes"
	return outrider.WithHint(fmt.Errorf("stopped after changing %s: %w", b.changed(b.done.Changed), err), hint)
}

func (b *bulk) changed(n int) string { return b.table.Count(n) }

func (b *bulk) write(ctx context.Context, w io.Writer, svc selection.Service) {
	if b.done.Changed == 0 {
		fmt.Fprintln(w, "0 "+b.table.Noun()+"s changed: another process changed them first")
		return
	}
	fmt.Fprintf(w, "%s: %s%s\n", b.changed(b.done.Changed), b.said(ctx, svc), b.leftOut())
	if len(b.done.Destinations) > 1 {
		for _, name := range slices.Sorted(maps.Keys(b.done.Destinations)) {
			fmt.Fprintf(w, "%s: %s\n", name, b.changed(b.done.Destinations[name]))
		}
	}
}
