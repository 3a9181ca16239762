package inspect

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// List is the command list.
type List struct {
	selection.Flags
	State       string `enum:"any,pending,waiting,publishing,scheduled,published,failed,discarded,excluded,queued,retrying,running,completed,canceled" default:"any" help:"Only events in this state: pending, waiting (for their next attempt), publishing, scheduled, published, failed, discarded, excluded. The names of tasks' states also work: queued, retrying, running, completed, canceled."`
	Type        string `placeholder:"TYPE" help:"Only events of this type."`
	Key         string `placeholder:"KEY" help:"Only events with this key, or tasks with this unique key."`
	Destination string `placeholder:"NAME" help:"Only this destination."`
	Where       string `placeholder:"FILTER" help:"Only events that match this filter, such as 'type:Order* since:2h id:100..200'."`
	Reverse     bool   `help:"List in the opposite order."`
	After       string `placeholder:"ROW" help:"Start after this row ID or cursor, to get the next page."`
	Limit       int    `default:"50" help:"Events per page, 1 to 1000."`
}

func (c *List) Scope() selection.Scope {
	return selection.Scope{Reads: c.After == "", Destination: selection.FilterScope(c.Where).Destination}
}

func (*List) Help() string {
	return "Events are listed in row order, once per destination. With --key, they are in the order of delivery, oldest first. " +
		"For events, ATTEMPTS counts failed attempts only, and is not kept for PUBLISHED ones. " +
		"For tasks, it includes the running or successful attempt."
}

func (c *List) Run(t *selection.Table) (*output.Result, error) {
	if err := checkPageLimit(c.Limit); err != nil {
		return nil, err
	}
	if strings.TrimSpace(c.Where) != "" || c.Reverse || t.Copies {
		return c.search(t)
	}
	return selection.WithService(t, selection.CanInspect, func(svc selection.Service) (*output.Result, error) {
		ctx, cancel := context.WithTimeout(t.Ctx, selection.OpenTimeout)
		defer cancel()
		page, stopped, err := c.find(ctx, svc)
		if err != nil {
			return nil, err
		}
		note := ""
		switch {
		case stopped:
			note = fmt.Sprintf("search limit reached at row %s; later rows may contain matching %ss", page.Next, t.Noun())
		case len(page.Events) == 0:
			if note, err = c.nothing(ctx, t, svc); err != nil {
				return nil, err
			}
			if page.ArchiveCommand != "" {
				note = archivedNote(t)
			}
		}
		view := ListView{Entries: []entryView{}, After: page.Next, Note: note}
		for _, e := range page.Events {
			view.Entries = append(view.Entries, viewEntry(e))
		}
		return t.Result(view, func(w io.Writer) { c.write(t, w, page, note) }, c.next(t, page)), nil
	})
}

// Bounds of what one list looks through.
const (
	ListPages = 1000
	listTime  = 20 * time.Second
	listAhead = 1000 // rows in a page of the store, once a first one was not enough
)

// find goes from page to page of the store until there are as many events as
// were asked for: those of another state may stand in front by the thousand. It
// reports whether it stopped before.
func (c *List) find(ctx context.Context, svc selection.Service) (out ops.EventPage, stopped bool, err error) {
	until := time.Now().Add(listTime)
	p := ops.RowsRequest{Destination: c.Destination, Key: c.Key, Type: c.Type, After: c.After, Limit: c.Limit, Verbatim: true}
	if c.State != "any" {
		p.State = c.State
	}
	rows, full := 0, false
	for pages := 1; ; pages++ {
		page, err := svc.Rows(ctx, p)
		if err != nil {
			return out, false, err
		}
		out.Next = page.Next
		if len(out.Events) == 0 && c.After == "" {
			out.ArchiveCommand = page.ArchiveCommand
		}
		for _, e := range page.Events {
			if n := len(out.Events); n == 0 || out.Events[n-1].Row != e.Row {
				if rows == c.Limit { // the rest is for the next list
					out.Next = out.Events[n-1].Row
					return out, false, nil
				}
				rows++
			}
			out.Events = append(out.Events, e)
		}
		switch {
		case page.Next == "" || full:
			return out, false, nil
		case pages == ListPages || time.Now().After(until):
			return out, true, nil
		}
		// A full list reads once more, to offer a next page only if there is one.
		full = rows == c.Limit
		p.After, p.Limit = page.Next, listAhead
	}
}

// nothing says why a list is empty. Events stand with destinations, and before
// a relay has run there are none to stand with.
func (c *List) nothing(ctx context.Context, t *selection.Table, svc selection.Service) (string, error) {
	s, err := selection.ReadBacklog(ctx, svc)
	if err != nil {
		return "", err
	}
	if len(s.Destinations) == 0 && !s.Tasks {
		return "no destinations are registered yet; start a relay before listing events, or show one event with: outrider show ID" + t.Args(), nil
	}
	if c.Destination != "" {
		var known []string
		for _, d := range s.Destinations {
			known = append(known, d.Name)
		}
		return "no matching " + t.Noun() + "s", selection.KnownDestination(c.Destination, known)
	}
	return "no matching " + t.Noun() + "s", nil
}

func (c *List) write(t *selection.Table, w io.Writer, page ops.EventPage, note string) {
	if len(page.Events) == 0 {
		fmt.Fprintln(w, note)
		return
	}
	rows := [][]string{{"ROW", strings.ToUpper(t.Noun()), "CREATED", "TYPE", "KEY", "DESTINATION", "STATE", "ATTEMPTS", "WHY"}}
	for _, e := range page.Events {
		rows = append(rows, []string{
			e.Row, e.EventID, output.When(e.CreatedAt), output.Line(e.Type, 40), output.KeyOf(e), e.Destination,
			output.DisplayState(e), attempts(e), why(e),
		})
	}
	output.Table(w, rows...)
	if note != "" {
		fmt.Fprintln(w, note)
	}
	if page.Next != "" {
		fmt.Fprintf(w, "more: outrider list%s --after %s\n", c.same(t), output.Quote(page.Next))
	}
}

// same are the flags that give the same list.
func (c *List) same(t *selection.Table) string {
	var b strings.Builder
	b.WriteString(t.Args())
	add := func(name, value string) {
		if value != "" {
			b.WriteString(output.Option(name, value))
		}
	}
	if c.State != "any" {
		add("state", c.State)
	}
	add("type", c.Type)
	add("key", c.Key)
	add("destination", c.Destination)
	add("where", c.Where)
	if c.Reverse {
		b.WriteString(" --reverse")
	}
	if c.Limit != 50 {
		add("limit", strconv.Itoa(c.Limit))
	}
	return b.String()
}

func (c *List) next(t *selection.Table, page ops.EventPage) string {
	switch {
	case page.ArchiveCommand != "":
		return t.Complete(page.ArchiveCommand)
	case len(page.Events) == 0 && page.Next != "":
		return "outrider list" + c.same(t) + " --after " + output.Quote(page.Next)
	case len(page.Events) == 0:
		return "outrider status" + t.Args()
	}
	for _, e := range page.Events {
		if output.StateOf(e) == store.Failed {
			return t.RowCommand("show", e.Row)
		}
	}
	return t.RowCommand("show", page.Events[0].Row)
}

// attempts are those that failed. Of what has arrived they are not kept. A task shows all of its attempts.
func attempts(e ops.Event) string {
	switch {
	case e.Task != nil && e.Task.Replaced:
		return "-"
	case e.Task != nil:
		return strconv.Itoa(e.Task.Attempt)
	}
	if output.StateOf(e) == store.Published && e.Attempts == 0 {
		return "-"
	}
	return strconv.Itoa(e.Attempts)
}

// why is the one thing to know of an entry.
func why(e ops.Event) string {
	var parts []string
	if reason := output.ReasonOf(e); reason != "" {
		parts = append(parts, reason)
	}
	if e.Task != nil && e.Task.Group != "" {
		parts = append(parts, "group "+output.Line(e.Task.Group, 40))
	}
	if note := output.DeliveryNote(e); note != "" {
		parts = append(parts, note)
	}
	if e.DueInSeconds > 0 {
		parts = append(parts, "in "+output.Age(output.Duration(e.DueInSeconds)))
	}
	if e.Class != "" {
		parts = append(parts, cause.Describe(e.Class, output.Line(cause.Display(e.Message), 80)))
	}
	return strings.Join(parts, ", ")
}
