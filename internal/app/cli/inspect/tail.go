package inspect

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/follow"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// Tail is the command tail.
type Tail struct {
	selection.Flags
	refreshing
	Where  string        `placeholder:"FILTER" help:"Only events that match this filter."`
	Lines  int           `short:"n" default:"10" help:"Existing events to print first, 0 to 1000."`
	Window time.Duration `default:"10m" help:"How long to wait for a transaction that commits late."`
}

func (*Tail) Help() string {
	return "Each event is printed once per destination, in the state in which it was first seen. " +
		"With -o json, each line is one object. Messages about rows that can be missed go to standard error."
}

func (c *Tail) Run(t *selection.Table) (*output.Result, error) {
	if c.Lines < 0 || c.Lines > store.MaxRows {
		return nil, command.Usagef("--lines must be between 0 and %d, got %d", store.MaxRows, c.Lines)
	}
	if c.Window < 2*c.Interval {
		return nil, command.Usagef("--window must be at least twice --interval, got %s", c.Window)
	}
	where, err := parseWhere(c.Where)
	if err != nil {
		return nil, err
	}
	next := "outrider status" + t.Args()
	_, err = selection.WithService(t, selection.CanInspect, func(q selection.Service) (*output.Result, error) {
		return nil, c.repeat(t, follow.New(follow.Config{
			Source: q, Where: where, Last: c.Lines, Window: c.Window,
			Notify: func(text string) { t.Say("note: %s", text) },
			Emit: func(e ops.Event) error {
				next = t.RowCommand("explain", e.Row)
				return outputError(PrintTailEvent(t, e))
			},
		}).Poll)
	})
	if err == nil {
		t.Say("next: %s", next)
	}
	return nil, err
}

// PrintTailEvent prints one line of tail.
func PrintTailEvent(t *selection.Table, e ops.Event) error {
	if t.JSON {
		return json.NewEncoder(t.Out).Encode(e)
	}
	if e.OriginRow != "" {
		e.Row += " (copy of row " + e.OriginRow + ")"
	}
	text := fmt.Sprintf("%s  %s  %-10s  %s  %s  %s  %s", output.Stamp(e.CreatedAt), output.Line(e.Row, 80), e.State,
		output.Line(cmp.Or(e.Destination, "-"), 80), output.Line(e.Type, 40), output.KeyOf(e), output.Line(why(e), 200))
	_, err := fmt.Fprintln(t.Out, strings.TrimSpace(text))
	return err
}
