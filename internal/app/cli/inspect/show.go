package inspect

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// Show is the command show.
type Show struct {
	selection.Flags
	ID   string `arg:"" help:"Event ID or row ID. Put -- before an ID that starts with a hyphen."`
	Full bool   `help:"Print the complete payload as it is stored, without truncating it or decoding JSON escapes."`
}

func (c *Show) Scope() selection.Scope { return selection.Scope{Reads: true, Event: c.ID} }

func (c *Show) Run(t *selection.Table) (*output.Result, error) {
	return selection.WithService(t, selection.CanInspect, func(svc selection.Service) (*output.Result, error) {
		ctx, cancel := context.WithTimeout(t.Ctx, selection.OpenTimeout)
		defer cancel()
		events, err := svc.Lookup(ctx, c.ID)
		if err != nil {
			return nil, err
		}
		if len(events) == 0 {
			if b, err := svc.Batch(ctx, ops.BatchRequest{Then: c.ID}); err == nil {
				return followerResult(t, batchView{b}, &b), nil
			}
			return nil, c.notFound(ctx, t, svc)
		}
		var view showView
		for _, d := range events {
			view.Events = append(view.Events, viewEvent(d))
		}
		return t.Result(view, func(w io.Writer) {
			for _, d := range events {
				c.write(t, w, d)
			}
		}, c.next(t, events)), nil
	})
}

// notFound adds the command that searches the archive, if there is one.
func (c *Show) notFound(ctx context.Context, t *selection.Table, svc selection.Service) error {
	absent := selection.NoEvent(c.ID, t)
	if page, err := svc.Events(ctx, ops.EventsRequest{Where: ops.FilterTerm("id", c.ID)}); err == nil && page.ArchiveCommand != "" {
		return outrider.WithHint(absent, "retention may have moved it to the archive; to search there, run: "+t.Complete(page.ArchiveCommand))
	}
	return absent
}

// maxPayload is how much of a payload is shown without --full.
const maxPayload = 2000

func (c *Show) write(t *selection.Table, w io.Writer, r ops.EventDetail) {
	aggregate := output.Line(r.AggregateType+" "+r.AggregateID, 200)
	payload := fmt.Sprintf("%s, %s", output.Line(r.ContentType, 80), output.Plural(len(r.Payload.Bytes()), "byte", "bytes"))
	if r.Deleted {
		aggregate, payload = "(row deleted)", "(row deleted)"
	}
	rows := [][]string{
		{t.Noun(), r.ID}, {"row", r.Row}, {"type", output.Line(r.Type, 200)}, {"aggregate", aggregate},
		{"key", output.KeyText(r.Key, r.Unordered)}, {"created", output.When(r.CreatedAt)},
	}
	if len(r.Destinations) > 0 && r.Destinations[0].Task != nil {
		if r.AggregateType == "task" {
			rows = slices.Replace(rows, 3, 5, []string{"unique key", output.Line(cmp.Or(r.AggregateID, "-"), 255)})
		}
		rows = append(rows, taskRows(r.Destinations[0].Task)...)
	} else if !r.AvailableAt.IsZero() {
		rows = append(rows, []string{"due", output.When(r.AvailableAt)})
	}
	if len(r.Destinations) > 0 && r.Destinations[0].ClaimedBy != "" {
		rows = append(rows, []string{"claimed by", output.Line(r.Destinations[0].ClaimedBy, 255)})
	}
	if r.Traceparent != "" {
		rows = append(rows, []string{"trace", r.Traceparent})
	}
	for _, name := range slices.Sorted(maps.Keys(r.Headers)) {
		rows = append(rows, []string{"header", output.Line(name+": "+r.Headers[name], 200)})
	}
	rows = append(rows, []string{"payload", payload})
	output.Table(w, rows...)
	c.writePayload(w, r.Payload.Bytes())
	for _, e := range r.Destinations {
		fmt.Fprintf(w, "%s: %s\n", e.Destination, output.Standing(e))
		output.Table(w, verdictRows(e, r.Resend[e.Destination])...)
		if e.Task != nil {
			writeAttemptErrors(w, e.Task)
		}
		if output.StateOf(e) == store.Failed {
			fmt.Fprintln(w, t.Hints.Apply(e.Advice().Text))
			fmt.Fprintf(w, "to %s: %s %s%s\n", t.Choose("discard it and unblock its key", "cancel it"), t.Hints.Apply("outrider skip"), output.Quote(e.Row), c.only(t, r, e))
		}
	}
	writeBatch(w, r.Batch, t.Args())
}

func (c *Show) writePayload(w io.Writer, payload []byte) {
	text, binary := output.Payload(payload)
	if text == nil {
		s := fmt.Sprintf("%x", binary)
		text = &s
	}
	if json.Valid(payload) && !c.Full {
		*text = words.Unescape(*text)
	}
	shown := *text
	cut := len(shown) > maxPayload && !c.Full
	if cut {
		shown = strings.ToValidUTF8(shown[:maxPayload], "")
	}
	if shown != "" {
		fmt.Fprintf(w, "  %s\n", strings.ReplaceAll(output.Printable(shown), "\n", "\n  "))
	}
	if cut {
		fmt.Fprintf(w, "  … and %d more bytes of output; use --full to print everything\n", len(*text)-len(shown))
	}
}

func (c *Show) next(t *selection.Table, events []ops.EventDetail) string {
	for _, state := range []store.State{store.Failed, store.Waiting} { // what needs somebody first
		for _, d := range events {
			for _, e := range d.Destinations {
				switch {
				case d.Deleted || output.StateOf(e) != state: // a deleted row would fail again
				case state == store.Failed && e.Advice().Category == "data":
					return "outrider redrive" + output.Option("where", ops.FilterTerm("row", e.Row)) + " --payload-file FILE --dry-run" + c.only(t, d, e)
				case state == store.Failed && e.Advice().NeedsReview():
					return "outrider redrive" + output.Option("where", ops.FilterTerm("row", e.Row)) + " --dry-run" + c.only(t, d, e)
				default:
					return "outrider retry " + output.Quote(e.Row) + c.only(t, d, e)
				}
			}
		}
	}
	for _, d := range events {
		for _, e := range d.Destinations {
			if head := e.BlockedBy; head != "" {
				return "outrider show " + output.Quote(head) + t.Args()
			}
			if state := output.StateOf(e); state == store.Pending || state == store.InHand {
				return t.RowCommand("explain", e.Row)
			}
		}
	}
	return "outrider status" + t.Args()
}

// only are the flags of a command that is about how an event stands with this
// destination, where there are several.
func (c *Show) only(t *selection.Table, d ops.EventDetail, e ops.Event) string {
	if len(d.Destinations) < 2 && !t.SharesIDs {
		return t.Args()
	}
	return " --destination " + output.Quote(e.Destination) + t.Args()
}
