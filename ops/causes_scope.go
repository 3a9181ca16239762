package ops

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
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
func (r *processReports) acceptsOthers(c Cause, reporters []string) bool {
	return !c.Since.IsZero() && r.showsDelivery(c, reporters, func(s timeseries.Sample) bool {
		return s.Destinations[c.Destination].Published > 0 && s.Start().Sub(c.Since) >= commitLag && r.now.Sub(s.End) <= recentDelivery
	})
}

// connectError matches the errors that occur before a request is sent, and so cannot depend on its content.
var connectError = regexp.MustCompile(`^(dial |connection refused|no such host|no route to host|tls: |net/http: TLS handshake)`)

// hasReconnected reports whether a cause is a failure to connect, and a delivery has succeeded since it last occurred.
func (r *processReports) hasReconnected(c Cause, reporters []string) bool {
	unconnected := (sink.Class(c.Class) == sink.ClassUnreachable || c.Class == cause.Deferred) && connectError.MatchString(c.Error)
	return unconnected && c.InFlight == 0 && r.deliveredSince(c, reporters)
}

// deliveredSince reports whether a delivery has succeeded since a cause last occurred.
func (r *processReports) deliveredSince(c Cause, reporters []string) bool {
	return !c.LastSeen.IsZero() && r.showsDelivery(c, reporters, func(s timeseries.Sample) bool {
		return s.Destinations[c.Destination].LastDelivery.After(c.LastSeen)
	})
}

// showsDelivery reports whether a sample satisfies delivered, while no circuit breaker is open.
// If only some relays report the cause, the deliveries of the others prove nothing about their connection.
func (r *processReports) showsDelivery(c Cause, reporters []string, delivered func(timeseries.Sample) bool) bool {
	affected := func(s timeseries.Sample) bool { return len(reporters) == 0 || slices.Contains(reporters, s.Relay) }
	down := slices.ContainsFunc(r.samples, func(s timeseries.Sample) bool {
		return affected(s) && s.Destinations[c.Destination].Breaker.State == relay.CircuitOpen.String()
	})
	return !down && slices.ContainsFunc(r.history, func(s timeseries.Sample) bool { return affected(s) && delivered(s) })
}
