package drivers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/ops"
)

// NewDestinationError reports a destination that must state where it begins.
//
// The first destinations of an outbox receive its stored events. A later one can be a renamed
// destination, for which those events would repeat every side effect, or a new consumer that needs
// them. Neither default is safe, so it must state from, unless there are no stored events.
type NewDestinationError struct {
	Destination string
	// Beside are the destinations that the outbox already has.
	Beside []string
}

func (e *NewDestinationError) Error() string {
	return fmt.Sprintf("the destination %s is new beside %s, so it must say where it begins", e.Destination, strings.Join(e.Beside, ", "))
}

// Advice returns the error's hint. setting returns the text with which the user states "earliest" or "now".
func (e *NewDestinationError) Advice(setting func(from string) string) string {
	return fmt.Sprintf("give it %s to receive all stored events, or %s to receive only later ones; if you have renamed it, see docs/guides/routing.md",
		setting("earliest"), setting("now"))
}

// MustStateFrom reports whether NewDestinationError applies to a destination of s.
func (r RelayState) MustStateFrom(s config.Source, d config.Destination) bool {
	renamesRowLayout := r.RowLayout && !s.NeedsStreamLayout() // the store refuses that, with the statement that renames it
	return d.From == "" && r.Served && r.HasEvents && !renamesRowLayout && !slices.Contains(r.Destinations, d.Name)
}

// CheckNewDestinations returns a NewDestinationError for the first of a source's destinations to which
// it applies. It returns another error if the database is unavailable.
func CheckNewDestinations(ctx context.Context, s config.Source, destinations []config.Destination) error {
	if s.Table != nil || !slices.ContainsFunc(destinations, func(d config.Destination) bool { return d.From == "" }) {
		return nil
	}
	state, err := ReadRelayState(ctx, s)
	if err != nil {
		return err
	}
	for _, d := range destinations {
		if state.MustStateFrom(s, d) {
			refusal := &NewDestinationError{Destination: d.Name, Beside: state.Destinations}
			return outrider.WithHint(refusal, refusal.Advice(func(from string) string { return "`from: " + from + "`" }))
		}
	}
	return nil
}

// refuseNewDestinations ignores an unavailable database, because opening the source repeats the check.
func refuseNewDestinations(ctx context.Context, c *config.Config, s config.Source) error {
	err := CheckNewDestinations(ctx, s, c.DestinationsOf(s.Name))
	if _, refused := errors.AsType[*NewDestinationError](err); refused {
		return err
	}
	return nil
}

// refuseAddedTypes returns an *ops.AddedTypeError, or nil. It ignores other errors, because the relay repeats the check.
func refuseAddedTypes(ctx context.Context, c *config.Config, s config.Source) error {
	listeners := c.ListenersOf(s)
	if len(listeners) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, sqlCheckTimeout)
	defer cancel()
	service, err := OpenService(ctx, nil, s, slog.New(slog.DiscardHandler))
	if err == nil {
		defer service.Close()
		err = service.CheckListeners(ctx, listeners)
	}
	if _, refused := errors.AsType[*ops.AddedTypeError](err); refused {
		return err
	}
	return nil
}
