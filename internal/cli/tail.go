package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/cli/follow"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

type tailCmd struct {
	selection
	refreshing
	Where  string        `placeholder:"FILTER" help:"Only events that match this filter."`
	Lines  int           `short:"n" default:"10" help:"Existing events to print first, 0 to 1000."`
	Window time.Duration `default:"10m" help:"How long to wait for a transaction that commits late."`
}

func (*tailCmd) Help() string {
	return "Each event is printed once per destination, in the state in which it was first seen. " +
		"With -o json, each line is one object. Messages about rows that can be missed go to standard error."
}

func (c *tailCmd) Run(t *selectedTable) (*result, error) {
	if c.Lines < 0 || c.Lines > store.MaxRows {
		return nil, usagef("--lines must be between 0 and %d, got %d", store.MaxRows, c.Lines)
	}
	if c.Window < 2*c.Interval {
		return nil, usagef("--window must be at least twice --interval, got %s", c.Window)
	}
	where, err := parseWhere(c.Where)
	if err != nil {
		return nil, err
	}
	next := "outrider status" + t.args()
	_, err = withService(t, canInspect, func(q service) (*result, error) {
		return nil, c.repeat(t, follow.New(follow.Config{
			Source: q, Where: where, Last: c.Lines, Window: c.Window,
			Notify: func(text string) { t.say("note: %s", text) },
			Emit: func(e ops.Event) error {
				next = t.rowCommand("explain", e.Row)
				return outputError(printTailEvent(t, e))
			},
		}).Poll)
	})
	if err == nil {
		t.say("next: %s", next)
	}
	return nil, err
}

func printTailEvent(t *selectedTable, e ops.Event) error {
	if t.json {
		return json.NewEncoder(t.out).Encode(e)
	}
	if e.OriginRow != "" {
		e.Row += " (copy of row " + e.OriginRow + ")"
	}
	text := fmt.Sprintf("%s  %s  %-10s  %s  %s  %s  %s", stamp(e.CreatedAt), line(e.Row, 80), e.State,
		line(cmp.Or(e.Destination, "-"), 80), line(e.Type, 40), keyText(e.Key, e.Unordered), line(why(e), 200))
	_, err := fmt.Fprintln(t.out, strings.TrimSpace(text))
	return err
}
