package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// notMatched is the result for an event that a destination's match rejects.
const notMatched = store.ReasonNotMatched

// Route is the command route.
type Route struct {
	Test routeTestCmd `cmd:"" help:"Show where each destination would send an event."`
}

type routeTestCmd struct {
	File   string `name:"config" short:"c" env:"OUTRIDER_CONFIG" required:"" placeholder:"FILE" help:"The configuration file."`
	Source string `placeholder:"NAME" help:"Only the destinations of this source."`
	ID     string `arg:"" optional:"" help:"Event ID or row ID to read from the source's database. Omit to describe an event with flags."`

	AggregateType string            `placeholder:"TYPE" help:"Aggregate type, such as order."`
	AggregateID   string            `name:"aggregate-id" placeholder:"ID" help:"Aggregate ID, such as 42."`
	Type          string            `placeholder:"TYPE" help:"Event type, such as OrderPlaced."`
	Key           string            `placeholder:"KEY" help:"Ordering key. Default: the aggregate ID."`
	ContentType   string            `default:"application/json" placeholder:"TYPE" help:"Content type of the payload."`
	Header        map[string]string `placeholder:"NAME=VALUE" help:"Event header. Can be repeated."`
}

func (c *routeTestCmd) Selection() selection.Flags {
	return selection.Flags{File: c.File, Source: c.Source}
}

func (*routeTestCmd) Help() string {
	return "Sends nothing and does not check that the targets exist. " +
		"Exits with status 1 if a destination would mark the event FAILED, because no route matches or the target template cannot be expanded."
}

type routedView struct {
	Source      string `json:"source"`
	Destination string `json:"destination"`
	Kind        string `json:"kind"`
	// Result is sent, "not matched" or FAILED.
	Result string `json:"result"`
	To     string `json:"to,omitempty"`
	Reason string `json:"reason,omitempty"`
	// ReroutedTo is that of the stored event's ops.Resend.
	ReroutedTo string `json:"rerouted_to,omitempty"`
}

func (c *routeTestCmd) Run(t *selection.Table) (*output.Result, error) {
	sources, err := t.Sources()
	if err != nil {
		return nil, err
	}
	rec, err := c.event()
	if err != nil {
		return nil, err
	}
	var stored ops.EventDetail
	if c.ID != "" {
		src, err := t.OneSource()
		if err != nil {
			return nil, err
		}
		if stored, err = find(t, src, c.ID); err != nil {
			return nil, err
		}
		rec, sources = new(stored.Detail().Record), []config.Source{src}
	}
	view := struct {
		Destinations []routedView `json:"destinations"`
	}{[]routedView{}}
	code := command.ExitOK
	for _, src := range sources {
		for _, d := range t.Config.Destinations {
			if d.Source != src.Name {
				continue
			}
			v := routed(d, rec)
			v.To, v.Reason = t.Config.Redact(v.To), t.Config.Redact(v.Reason)
			v.ReroutedTo = stored.Resend[d.Name].ReroutedTo
			if v.Reason != "" {
				code = command.ExitFailed
			}
			view.Destinations = append(view.Destinations, v)
		}
	}
	r := t.Result(view, func(w io.Writer) {
		rows := [][]string{{"DESTINATION", "KIND", "THE EVENT WOULD"}}
		for _, v := range view.Destinations {
			rows = append(rows, []string{v.Destination, v.Kind, v.text()})
		}
		output.Table(w, rows...)
		for _, v := range view.Destinations {
			if v.ReroutedTo != "" {
				fmt.Fprintf(w, "note: for %s, an earlier operation rerouted this event to %s\n", v.Destination, output.Line(v.ReroutedTo, 500))
			}
		}
	}, "outrider config validate -c "+output.Quote(c.File))
	if code == command.ExitOK {
		return r, nil
	}
	return r, &command.ExitError{Code: code}
}

// event is the one that the flags describe; with an ID there are none.
func (c *routeTestCmd) event() (*outrider.Record, error) {
	described := c.AggregateType+c.AggregateID+c.Type+c.Key != "" || len(c.Header) > 0
	switch {
	case c.ID == "" && !described:
		return nil, command.Usagef("no event specified: give an ID, or describe an event with flags such as --aggregate-type and --type")
	case c.ID != "" && described:
		return nil, command.Usagef("an ID cannot be used with flags that describe an event")
	}
	key := cmp.Or(c.Key, c.AggregateID)
	return &outrider.Record{Event: outrider.Event{AggregateType: c.AggregateType, AggregateID: c.AggregateID, Type: c.Type,
		Key: key, Unordered: key == "", ContentType: c.ContentType, Headers: c.Header}}, nil
}

// find looks an event up.
func find(t *selection.Table, src config.Source, id string) (ops.EventDetail, error) {
	return selection.WithSourceService(t, src, selection.CanInspect, func(svc *ops.Service) (none ops.EventDetail, _ error) {
		ctx, cancel := context.WithTimeout(t.Ctx, selection.OpenTimeout)
		defer cancel()
		events, err := svc.Lookup(ctx, id)
		switch {
		case err != nil:
			return none, err
		case len(events) == 0:
			return none, selection.NoEvent(id, t)
		case events[0].Deleted:
			return none, errors.New("cannot route the event: its row was deleted; describe the event with flags instead")
		}
		return events[0], nil
	})
}

// routed tells what a destination would do with an event.
func routed(d config.Destination, rec *outrider.Record) routedView {
	kind, _, _ := strings.Cut(d.Address(), ":")
	v := routedView{Source: d.Source, Destination: d.Name, Kind: kind, Result: "sent"}
	if !d.Match.Match(rec) {
		v.Result = notMatched
		return v
	}
	rules := d.Rules()
	if len(rules) == 0 {
		return v
	}
	var err error
	if v.To, err = rules.To(rec); err != nil {
		v.Result, v.Reason = "FAILED", err.Error()
	}
	v.To = redact.URL(v.To)
	return v
}

func (v *routedView) text() string {
	switch {
	case v.Reason != "":
		return "be marked FAILED with class no_target: " + output.Line(v.Reason, 200)
	case v.Result == notMatched:
		return "be excluded: not matched"
	case v.To == "":
		return "be written"
	}
	return fmt.Sprintf("go to %s", output.Line(v.To, 500))
}
