package daemon

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/relay"
)

// Parent tells whether the application of an embedded child responds.
type Parent interface {
	Responds() bool
	// Follow passes the value of Responds to apply, at first and after each change, until ctx ends.
	Follow(ctx context.Context, apply func(responds bool))
}

// callsParent reports whether a table has work for the application of an embedded child.
func callsParent(c *config.Config, table config.Source) bool {
	if table.IsTasks() {
		return slices.ContainsFunc(c.WorkersOf(table.Name), func(w config.Worker) bool { return w.Parent != nil })
	}
	return slices.ContainsFunc(c.DestinationsOf(table.Name), func(d config.Destination) bool { return d.Listener != nil })
}

// unresponsive reports whether the source calls a parent that does not respond.
func (s *source) unresponsive() bool { return s.parent != nil && !s.parent.Responds() }

// followParent suspends a relay while its parent does not respond, until stop is called.
func (s *source) followParent(ctx context.Context, r *relay.Relay) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	if s.parent != nil {
		go s.parent.Follow(ctx, func(responds bool) { r.SetSuspended(!responds) })
	}
	return stop
}
