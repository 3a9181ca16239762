package ops

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

const (
	maxNamedTypes = 3
	// recentDelivery is how long a delivery shows that a destination accepts events.
	recentDelivery = time.Minute
	// commitLag is how long after the start of an outage a sample can still count earlier deliveries.
	commitLag = time.Second
)

// Failing is Events without the Unsent ones.
func (c Cause) Failing() store.Count {
	c.Events.N -= c.Unsent
	return c.Events
}

func (c *Cause) addType(name string) {
	if c.types == nil {
		c.types = new([]string)
	}
	if !slices.Contains(*c.types, name) {
		*c.types = append(*c.types, name)
	}
}

// scope returns Cause.Scope.
func (c Cause) scope() string {
	if c.Failing().N == 0 {
		return fmt.Sprint(c.Unsent, " unsent")
	}
	var names, parts []string
	if c.types != nil {
		names = slices.DeleteFunc(slices.Sorted(slices.Values(*c.types)), func(name string) bool { return name == "" })
	}
	switch {
	case len(names) == 0:
	case len(names) > maxNamedTypes, c.InFlight > 0, c.Events.Estimate: // there can be others
		parts = append(parts, "e.g. "+strings.Join(names[:min(len(names), maxNamedTypes)], ", "))
	default:
		parts = append(parts, strings.Join(names, ", "))
	}
	if c.Unsent > 0 {
		parts = append(parts, fmt.Sprint(c.Unsent, " more unsent"))
	}
	return strings.Join(parts, "; ")
}

// acceptsOthers reports whether a relay has delivered an event recently, and after a cause began.
// If only some relays report the cause, the deliveries of the others prove nothing about their connection.
func (r *processReports) acceptsOthers(c Cause, reporters []string) bool {
	affected := func(s timeseries.Sample) bool { return len(reporters) == 0 || slices.Contains(reporters, s.Relay) }
	down := slices.ContainsFunc(r.samples, func(s timeseries.Sample) bool {
		return affected(s) && s.Destinations[c.Destination].Breaker.State == relay.CircuitOpen.String()
	})
	return !down && !c.Since.IsZero() && slices.ContainsFunc(r.history, func(s timeseries.Sample) bool {
		return affected(s) && s.Destinations[c.Destination].Published > 0 && s.Start().Sub(c.Since) >= commitLag && r.now.Sub(s.End) <= recentDelivery
	})
}
