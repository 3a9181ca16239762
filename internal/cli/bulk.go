package cli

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
	do          changeMethod
	// said is what became of them, for a sentence.
	said func(context.Context, service) string
}

var (
	retryAll = deed{"retry", "retried", service.Retry, func(ctx context.Context, svc service) string {
		return "due now; " + sender(ctx, svc, "them")
	}}
	skipAll = deed{"skip", "discarded", service.Skip, func(context.Context, service) string {
		return "discarded; their keys are unblocked"
	}}
)

// check refuses what is for --all, or not.
func (w *wide) check(t *target) error {
	switch {
	case !w.All && w.Class != "":
		return usagef("--class requires --all")
	case !w.All && w.Yes:
		return usagef("--yes requires --all")
	case !w.All && w.Previewed != "":
		return usagef("--previewed requires --all")
	case w.All && (t.ID != "" || t.Key != ""):
		return usagef("--all cannot be used with an ID or --key")
	}
	return nil
}

// bulkRows is the number of events in one transaction.
const bulkRows = 500

type operatedAll struct {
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
	table *selectedTable

	found   failedSet
	classes map[string]bool // of all that have FAILED
	done    operatedAll
}

func (b *bulk) run() (*result, error) {
	return withExitCode(withService(b.table, canOperate, func(svc service) (*result, error) {
		ctx, stop := signal.NotifyContext(b.table.ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		if err := checkDestination(ctx, svc, b.Destination); err != nil {
			return nil, err
		}
		b.classes, b.done.Destinations = map[string]bool{}, map[string]int{}
		switch err := b.freeze(ctx, svc); {
		case err != nil:
			return nil, err
		case len(b.found) == 0:
			return nil, b.nothing(ctx, svc)
		case !b.Yes:
			return nil, b.ask(ctx, svc)
		}
		if err := b.apply(ctx, svc); err != nil {
			return nil, err
		}
		return b.table.result(b.done, func(w io.Writer) { b.write(ctx, w, svc) }, "outrider status"+b.table.args()), nil
	}))
}

// freeze lists the selection before anything changes. Skipping an event releases
// the next one of its key, which can fail too and must not be skipped with it.
func (b *bulk) freeze(ctx context.Context, svc service) error {
	p := ops.RowsRequest{Destination: b.Destination, State: "failed", Limit: store.MaxRows}
	for more := true; more; more = p.After != "" {
		page, err := svc.Rows(ctx, p)
		if err != nil {
			return err
		}
		for _, e := range page.Events {
			b.classes[e.Class] = true
			if b.Class == "" || b.Class == e.Class {
				b.found = append(b.found, failedRow{e.Destination, e.Row})
			}
		}
		p.After = page.Next
	}
	if b.Previewed == "" {
		return nil
	}
	if b.found = b.found.previewed(b.Previewed); b.found == nil {
		return outrider.WithHint(fmt.Errorf("%w: the FAILED %ss have changed since they were counted", ops.ErrRefused, b.table.noun()), "count them again: "+b.same())
	}
	return nil
}

func (b *bulk) apply(ctx context.Context, svc service) error {
	var rejected []error
	notices := changeNotices{reason: b.Reason}
	for _, batch := range b.found.batches(b.Reason) {
		r, err := b.do(svc, ctx, b.table.actor(), batch)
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
func (b *bulk) ask(ctx context.Context, svc service) error {
	events := plural(len(b.found), "FAILED "+b.table.noun(), "FAILED "+b.table.noun()+"s")
	list := "outrider list --state failed" + optionIfSet("destination", b.Destination) + b.table.args()
	effect := b.would
	if b.name == skipAll.name {
		s, err := readBacklog(ctx, svc)
		if err != nil {
			return err
		}
		if s.DiscardWrites != "" {
			effect += "; " + s.DiscardWrites
		}
	}
	return outrider.WithHint(fmt.Errorf("%s would be %s", events, effect),
		b.same()+" --yes --previewed "+b.found.token()+", or list them first: "+list)
}

// same is this command once more.
func (b *bulk) same() string {
	s := "outrider " + b.name + " --all"
	if b.Destination != "" {
		s += " --destination " + quote(b.Destination)
	}
	if b.Class != "" {
		s += " --class " + quote(b.Class)
	}
	return s + optionIfSet("reason", b.Reason) + b.table.args()
}

// nothing says that none is meant. A class may be mistyped.
func (b *bulk) nothing(ctx context.Context, svc service) error {
	of := ""
	if b.Destination != "" {
		of = " for destination " + b.Destination
	}
	hint := "outrider status" + b.table.args()
	if b.Class != "" && len(b.classes) > 0 {
		of += fmt.Sprintf(" with class %q", b.Class)
		delete(b.classes, "")
		hint = "error classes of the FAILED " + b.table.noun() + "s: " + strings.Join(slices.Sorted(maps.Keys(b.classes)), ", ")
		if len(b.classes) == 0 {
			hint = "the FAILED " + b.table.noun() + "s have no recorded class; to list them: outrider list --state failed" + b.table.args()
		}
	}
	if b.name == retryAll.name && hasWaiting(ctx, svc, b.Destination, b.Class) {
		hint = "matching " + b.table.noun() + "s wait for their next attempt; to make them due now: outrider retry --waiting" +
			optionIfSet("destination", b.Destination) + optionIfSet("class", b.Class) + b.table.args()
	}
	return outrider.WithHint(fmt.Errorf("no FAILED %ss%s", b.table.noun(), of), hint)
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

func (b *bulk) changed(n int) string { return b.table.count(n) }

func (b *bulk) write(ctx context.Context, w io.Writer, svc service) {
	if b.done.Changed == 0 {
		fmt.Fprintln(w, "0 "+b.table.noun()+"s changed: another process changed them first")
		return
	}
	fmt.Fprintf(w, "%s: %s\n", b.changed(b.done.Changed), b.said(ctx, svc))
	if len(b.done.Destinations) > 1 {
		for _, name := range slices.Sorted(maps.Keys(b.done.Destinations)) {
			fmt.Fprintf(w, "%s: %s\n", name, b.changed(b.done.Destinations[name]))
		}
	}
}
