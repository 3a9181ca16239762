package service

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/ops"
)

// Start is where a new destination, or a type that is added to one, begins.
type Start string

// The values of Start.
const (
	// Earliest sends all stored events.
	Earliest Start = "earliest"
	// Now sends only the events that follow the first start. The others are EXCLUDED.
	Now Start = "now"
)

func (d Destination) validateStarts() error {
	if d.From != "" && d.From != Earliest && d.From != Now {
		return fmt.Errorf("the From is %q; expected service.Earliest or service.Now", d.From)
	}
	for name, from := range d.TypeFrom {
		if from != Earliest && from != Now {
			return fmt.Errorf("TypeFrom[%q] is %q; expected service.Earliest or service.Now", name, from)
		}
	}
	if len(d.TypeFrom) > 0 && d.Func == nil {
		return errors.New("TypeFrom requires Func")
	}
	return nil
}

// adviseStart names the fields of Destination in the hint of an error that asks for a Start.
func (c Config) adviseStart(err error) error {
	constant := map[string]string{"earliest": "service.Earliest", "now": "service.Now"}
	if added, ok := errors.AsType[*ops.AddedTypeError](err); ok {
		return outrider.WithHint(err, fmt.Sprintf("for each such type, give the destination TypeFrom: map[string]service.Start{%q: service.Earliest} "+
			"to receive its stored events, or use service.Now to receive only later ones", strings.Trim(added.Types[0], `"`)))
	}
	refusal, ok := errors.AsType[*drivers.NewDestinationError](err)
	if ok && slices.ContainsFunc(c.Destinations, func(d Destination) bool { return d.Name == refusal.Destination }) {
		return outrider.WithHint(err, refusal.Advice(func(from string) string { return "From: " + constant[from] }))
	}
	return err
}
