package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

type listCmd struct {
	selection
	State       string `enum:"any,pending,waiting,publishing,scheduled,published,failed,discarded,excluded,queued,retrying,running,completed,canceled" default:"any" help:"Only events in this state: pending, waiting (for their next attempt), publishing, scheduled, published, failed, discarded, excluded. The names of tasks' states also work: queued, retrying, running, completed, canceled."`
	Type        string `placeholder:"TYPE" help:"Only events of this type."`
	Key         string `placeholder:"KEY" help:"Only events with this key."`
	Destination string `placeholder:"NAME" help:"Only this destination."`
	Where       string `placeholder:"FILTER" help:"Only events that match this filter, such as 'type:Order* since:2h id:100..200'."`
	Reverse     bool   `help:"List the highest row ID first."`
	After       string `placeholder:"ROW" help:"Start after this row ID or cursor, to get the next page."`
	Limit       int    `default:"50" help:"Events per page, 1 to 1000."`
}

func (c *listCmd) Scope() scope {
	return scope{reads: c.After == "", destination: filterScope(c.Where).destination}
}

func (*listCmd) Help() string {
	return "Events are listed in row order, oldest first, once per destination. " +
		"For events, ATTEMPTS counts failed attempts only, and is not kept for PUBLISHED ones. " +
		"For tasks, it includes the running or successful attempt."
}

func (c *listCmd) Run(t *selectedTable) (*result, error) {
	if err := checkPageLimit(c.Limit); err != nil {
		return nil, err
	}
	if strings.TrimSpace(c.Where) != "" || c.Reverse || t.Copies {
		return c.search(t)
	}
	return withService(t, canInspect, func(svc service) (*result, error) {
		ctx, cancel := context.WithTimeout(t.ctx, openTimeout)
		defer cancel()
		page, stopped, err := c.find(ctx, svc)
		if err != nil {
			return nil, err
		}
		note := ""
		switch {
		case stopped:
			note = fmt.Sprintf("search limit reached at row %s; later rows may contain matching %ss", page.Next, t.noun())
		case len(page.Events) == 0:
			if note, err = c.nothing(ctx, t, svc); err != nil {
				return nil, err
			}
		}
		view := listView{Entries: []entryView{}, After: page.Next, Note: note}
		for _, e := range page.Events {
			view.Entries = append(view.Entries, viewEntry(e))
		}
		return t.result(view, func(w io.Writer) { c.write(t, w, page, note) }, c.next(t, page)), nil
	})
}

// Bounds of what one list looks through.
const (
	listPages = 1000
	listTime  = 20 * time.Second
	listAhead = 1000 // rows in a page of the store, once a first one was not enough
)

// find goes from page to page of the store until there are as many events as
// were asked for: those of another state may stand in front by the thousand. It
// reports whether it stopped before.
func (c *listCmd) find(ctx context.Context, svc service) (out ops.EventPage, stopped bool, err error) {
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
		case pages == listPages || time.Now().After(until):
			return out, true, nil
		}
		// A full list reads once more, to offer a next page only if there is one.
		full = rows == c.Limit
		p.After, p.Limit = page.Next, listAhead
	}
}

// nothing says why a list is empty. Events stand with destinations, and before
// a relay has run there are none to stand with.
func (c *listCmd) nothing(ctx context.Context, t *selectedTable, svc service) (string, error) {
	s, err := readBacklog(ctx, svc)
	if err != nil {
		return "", err
	}
	if len(s.Destinations) == 0 && !s.Tasks {
		return "no destinations are registered yet; start a relay before listing events, or show one event with: outrider show ID" + t.args(), nil
	}
	if c.Destination != "" {
		var known []string
		for _, d := range s.Destinations {
			known = append(known, d.Name)
		}
		return "no matching " + t.noun() + "s", knownDestination(c.Destination, known)
	}
	return "no matching " + t.noun() + "s", nil
}

func (c *listCmd) write(t *selectedTable, w io.Writer, page ops.EventPage, note string) {
	if len(page.Events) == 0 {
		fmt.Fprintln(w, note)
		return
	}
	rows := [][]string{{"ROW", strings.ToUpper(t.noun()), "CREATED", "TYPE", "KEY", "DESTINATION", "STATE", "ATTEMPTS", "WHY"}}
	for _, e := range page.Events {
		rows = append(rows, []string{
			e.Row, e.EventID, stamp(e.CreatedAt), line(e.Type, 40), keyText(e.Key, e.Unordered), e.Destination,
			displayState(e), attempts(e), why(e),
		})
	}
	table(w, rows...)
	if note != "" {
		fmt.Fprintln(w, note)
	}
	if page.Next != "" {
		fmt.Fprintf(w, "more: outrider list%s --after %s\n", c.same(t), quote(page.Next))
	}
}

// same are the flags that give the same list.
func (c *listCmd) same(t *selectedTable) string {
	var b strings.Builder
	b.WriteString(t.args())
	add := func(name, value string) {
		if value != "" {
			b.WriteString(option(name, value))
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

func (c *listCmd) next(t *selectedTable, page ops.EventPage) string {
	switch {
	case page.ArchiveCommand != "":
		return t.complete(page.ArchiveCommand)
	case len(page.Events) == 0 && page.Next != "":
		return "outrider list" + c.same(t) + " --after " + quote(page.Next)
	case len(page.Events) == 0:
		return "outrider status" + t.args()
	}
	for _, e := range page.Events {
		if stateOf(e) == store.Failed {
			return t.rowCommand("show", e.Row)
		}
	}
	return t.rowCommand("show", page.Events[0].Row)
}

// attempts are those that failed. Of what has arrived they are not kept. A task shows all of its attempts.
func attempts(e ops.Event) string {
	switch {
	case e.Task != nil && e.Task.Replaced:
		return "-"
	case e.Task != nil:
		return strconv.Itoa(e.Task.Attempt)
	}
	if stateOf(e) == store.Published && e.Attempts == 0 {
		return "-"
	}
	return strconv.Itoa(e.Attempts)
}

// why is the one thing to know of an entry.
func why(e ops.Event) string {
	var parts []string
	if reason := reasonOf(e); reason != "" {
		parts = append(parts, reason)
	}
	if e.Task != nil && e.Task.Group != "" {
		parts = append(parts, "group "+line(e.Task.Group, 40))
	}
	if note := deliveryNote(e); note != "" {
		parts = append(parts, note)
	}
	if e.DueInSeconds > 0 {
		parts = append(parts, "in "+age(duration(e.DueInSeconds)))
	}
	if e.Class != "" {
		parts = append(parts, cause.Describe(e.Class, line(cause.Display(e.Message), 80)))
	}
	return strings.Join(parts, ", ")
}

type showCmd struct {
	selection
	ID   string `arg:"" help:"Event ID or row ID. Put -- before an ID that starts with a hyphen."`
	Full bool   `help:"Print the complete payload, without truncating it."`
}

func (c *showCmd) Scope() scope { return scope{reads: true, event: c.ID} }

func (c *showCmd) Run(t *selectedTable) (*result, error) {
	return withService(t, canInspect, func(svc service) (*result, error) {
		ctx, cancel := context.WithTimeout(t.ctx, openTimeout)
		defer cancel()
		events, err := svc.Lookup(ctx, c.ID)
		if err != nil {
			return nil, err
		}
		if len(events) == 0 {
			return nil, noEvent(c.ID, t)
		}
		var view showView
		for _, d := range events {
			view.Events = append(view.Events, viewEvent(d))
		}
		return t.result(view, func(w io.Writer) {
			for _, d := range events {
				c.write(t, w, d)
			}
		}, c.next(t, events)), nil
	})
}

// maxPayload is how much of a payload is shown without --full.
const maxPayload = 2000

func (c *showCmd) write(t *selectedTable, w io.Writer, r ops.EventDetail) {
	aggregate := line(r.AggregateType+" "+r.AggregateID, 200)
	payload := fmt.Sprintf("%s, %s", line(r.ContentType, 80), plural(len(r.Payload.Bytes()), "byte", "bytes"))
	if r.Deleted {
		aggregate, payload = "(row deleted)", "(row deleted)"
	}
	rows := [][]string{
		{t.noun(), r.ID}, {"row", r.Row}, {"type", line(r.Type, 200)}, {"aggregate", aggregate},
		{"key", keyText(r.Key, r.Unordered)}, {"created", stamp(r.CreatedAt)},
	}
	if len(r.Destinations) > 0 && r.Destinations[0].Task != nil {
		if r.AggregateType == "task" {
			rows = slices.Replace(rows, 3, 5, []string{"unique key", line(cmp.Or(r.AggregateID, "-"), 255)})
		}
		rows = append(rows, taskRows(r.Destinations[0].Task)...)
	} else if !r.AvailableAt.IsZero() {
		rows = append(rows, []string{"not before", stamp(r.AvailableAt)})
	}
	if r.Traceparent != "" {
		rows = append(rows, []string{"trace", r.Traceparent})
	}
	for _, name := range slices.Sorted(maps.Keys(r.Headers)) {
		rows = append(rows, []string{"header", line(name+": "+r.Headers[name], 200)})
	}
	rows = append(rows, []string{"payload", payload})
	table(w, rows...)
	c.writePayload(w, r.Payload.Bytes())
	for _, e := range r.Destinations {
		fmt.Fprintf(w, "%s: %s\n", e.Destination, standing(e))
		if verdict, ok := r.Resend[e.Destination]; ok { // an older server has none
			table(w, verdictRows(e, verdict)...)
		}
		if e.Task != nil {
			writeAttemptErrors(w, e.Task)
		}
		if stateOf(e) == store.Failed {
			fmt.Fprintln(w, t.hints.Apply(e.Advice().Text))
			fmt.Fprintf(w, "to %s: %s %s%s\n", t.choose("discard it and unblock its key", "cancel it"), t.hints.Apply("outrider skip"), quote(e.Row), c.only(t, r, e))
		}
	}
}

func (c *showCmd) writePayload(w io.Writer, payload []byte) {
	text, binary := viewPayload(payload)
	if text == nil {
		s := fmt.Sprintf("%x", binary)
		text = &s
	}
	shown := *text
	cut := len(shown) > maxPayload && !c.Full
	if cut {
		shown = strings.ToValidUTF8(shown[:maxPayload], "")
	}
	if shown != "" {
		fmt.Fprintf(w, "  %s\n", strings.ReplaceAll(printable(shown), "\n", "\n  "))
	}
	if cut {
		fmt.Fprintf(w, "  … and %d more bytes of output; use --full to print everything\n", len(*text)-len(shown))
	}
}

func (c *showCmd) next(t *selectedTable, events []ops.EventDetail) string {
	for _, state := range []store.State{store.Failed, store.Waiting} { // what needs somebody first
		for _, d := range events {
			for _, e := range d.Destinations {
				switch {
				case d.Deleted || stateOf(e) != state: // a deleted row would fail again
				case state == store.Failed && e.Advice().Category == "data":
					return "outrider redrive" + option("where", ops.FilterTerm("row", e.Row)) + " --payload-file FILE --dry-run" + c.only(t, d, e)
				case state == store.Failed && e.Advice().NeedsReview():
					return "outrider redrive" + option("where", ops.FilterTerm("row", e.Row)) + " --dry-run" + c.only(t, d, e)
				default:
					return "outrider retry " + quote(e.Row) + c.only(t, d, e)
				}
			}
		}
	}
	for _, d := range events {
		for _, e := range d.Destinations {
			if head := blockedBy(e); head != "" {
				return "outrider show " + quote(head) + t.args()
			}
		}
	}
	return "outrider status" + t.args()
}

// only are the flags of a command that is about how an event stands with this
// destination, where there are several.
func (c *showCmd) only(t *selectedTable, d ops.EventDetail, e ops.Event) string {
	if len(d.Destinations) < 2 && !t.sharesIDs {
		return t.args()
	}
	return " --destination " + quote(e.Destination) + t.args()
}
