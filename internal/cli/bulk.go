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
	"github.com/outrider-dev/outrider/store"
)

// wide says that every FAILED event is meant.
type wide struct {
	All   bool   `help:"Select all FAILED events, filtered by --destination and --class. Requires --yes."`
	Class string `placeholder:"CLASS" help:"With --all: select only this error class, as shown by list."`
	Yes   bool   `help:"With --all: apply the change. Without --yes, the events are only counted."`
}

// deed is what is done to many events.
type deed struct {
	name, would string
	do          func(store.Operator, context.Context, store.Target) (int, error)
	// said is what became of them, for a sentence.
	said func(context.Context, store.Operator) string
}

var (
	retryAll = deed{"retry", "retried", store.Operator.Retry, func(ctx context.Context, o store.Operator) string {
		return "due now; " + sender(ctx, o, "them")
	}}
	skipAll = deed{"skip", "discarded", store.Operator.Skip, func(context.Context, store.Operator) string {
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
	case w.All && (t.ID != "" || t.Key != ""):
		return usagef("--all cannot be used with an ID or --key")
	}
	return nil
}

// Bounds of what is done at once and of what is counted before.
const (
	bulkRows  = 500
	bulkCount = 10000
)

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
	*selection
	deed

	found   int             // FAILED events that are meant
	classes map[string]bool // of all that have FAILED
	done    operatedAll
}

func (b *bulk) run(a *app) error {
	return with(a, b.selection, canOperate, func(o store.Operator) error {
		i, ok := o.(store.Inspector)
		if !ok {
			return fmt.Errorf("%s --all is unavailable: this source does not support listing events", b.name)
		}
		ctx, stop := signal.NotifyContext(a.ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		if err := checkDestination(ctx, i, b.Destination); err != nil {
			return err
		}
		b.classes, b.done.Destinations = map[string]bool{}, map[string]int{}
		if !b.Yes {
			return b.ask(ctx, i)
		}
		var rejected []error
		err := b.each(ctx, i, func(destination string, rows []string) (bool, error) {
			n, err := b.do(o, ctx, store.Target{Destination: destination, Rows: rows})
			b.done.Changed += n
			b.done.Destinations[destination] += n
			if errors.Is(err, store.ErrRowRejected) {
				rejected, err = append(rejected, err), nil
			}
			return true, err
		})
		switch {
		case err != nil && b.done.Changed > 0:
			return b.halfWay(ctx, err)
		case err != nil:
			return err
		case len(rejected) > 0:
			return outrider.WithHint(fmt.Errorf("%s changed; the rest remain FAILED: %w", b.changed(b.done.Changed), errors.Join(rejected...)), outrider.Hint(rejected[0]))
		case b.found == 0:
			return b.nothing()
		}
		return a.print(b.done, func(w io.Writer) { b.write(ctx, w, o) }, "outrider status"+b.flags())
	})
}

// each hands on what is meant, page by page and destination by destination,
// until f has enough. A page goes on behind the last row that was seen, so that
// it is the same whether events stop being FAILED meanwhile or not, and one
// that fails anew is not met again.
func (b *bulk) each(ctx context.Context, i store.Inspector, f func(destination string, rows []string) (bool, error)) error {
	p := store.ListParams{Destination: b.Destination, State: store.Failed, Limit: bulkRows}
	for {
		page, err := i.List(ctx, p)
		if err != nil {
			return err
		}
		meant := map[string][]string{}
		for _, e := range page.Entries {
			b.classes[e.Class] = true
			if b.Class == "" || b.Class == e.Class {
				meant[e.Destination] = append(meant[e.Destination], e.Row)
				b.found++
			}
		}
		for _, name := range slices.Sorted(maps.Keys(meant)) {
			if more, err := f(name, meant[name]); err != nil || !more {
				return err
			}
		}
		if page.Next == "" {
			return nil
		}
		p.AfterRow = page.Next
	}
}

// ask says how many events are meant, and changes nothing.
func (b *bulk) ask(ctx context.Context, i store.Inspector) error {
	err := b.each(ctx, i, func(string, []string) (bool, error) { return b.found < bulkCount, nil })
	if err != nil {
		return err
	}
	if b.found == 0 {
		return b.nothing()
	}
	events := plural(b.found, "FAILED "+b.noun(), "FAILED "+b.noun()+"s")
	if b.found >= bulkCount {
		events = "at least " + events
	}
	look := "outrider list --state failed"
	if b.Destination != "" {
		look += " --destination " + quote(b.Destination)
	}
	return outrider.WithHint(fmt.Errorf("%s would be %s", events, b.would), b.same()+" --yes, or list them first: "+look+b.flags())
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
	return s + b.flags()
}

// nothing says that none is meant. A class may be mistyped.
func (b *bulk) nothing() error {
	of := ""
	if b.Destination != "" {
		of = " for destination " + b.Destination
	}
	if b.Class == "" || len(b.classes) == 0 {
		return outrider.WithHint(fmt.Errorf("no FAILED %ss%s", b.noun(), of), "outrider status"+b.flags())
	}
	return outrider.WithHint(fmt.Errorf("no FAILED %ss%s with class %q", b.noun(), of, b.Class),
		"error classes of the FAILED "+b.noun()+"s: "+strings.Join(slices.Sorted(maps.Keys(b.classes)), ", "))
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

func (b *bulk) changed(n int) string { return b.count(n) }

func (b *bulk) write(ctx context.Context, w io.Writer, o store.Operator) {
	if b.done.Changed == 0 {
		fmt.Fprintln(w, "0 "+b.noun()+"s changed: another process changed them first")
		return
	}
	fmt.Fprintf(w, "%s: %s\n", b.changed(b.done.Changed), b.said(ctx, o))
	if len(b.done.Destinations) > 1 {
		for _, name := range slices.Sorted(maps.Keys(b.done.Destinations)) {
			fmt.Fprintf(w, "%s: %s\n", name, b.changed(b.done.Destinations[name]))
		}
	}
}
