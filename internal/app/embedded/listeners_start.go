package embedded

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/ops"
)

// checkDestinations decides whether the destinations may start, and reports a refusal in the terms of the
// parent's client. It precedes the migrations, which can already copy or hand over the stored events.
func (c *child) checkDestinations(ctx context.Context) error {
	drivers.SplitDestinations(ctx, c.config)
	c.elsewhere = map[string][]string{}
	for i := range c.config.Sources {
		source := &c.config.Sources[i]
		destinations := c.config.DestinationsOf(source.Name)
		listens := slices.ContainsFunc(destinations, func(d config.Destination) bool { return d.Listener != nil })
		if len(destinations) == 0 {
			continue
		}
		registered, err := drivers.ReadRelayState(ctx, *source)
		switch {
		case err != nil && !listens:
			continue // opening the source repeats the check
		case err != nil:
			return fmt.Errorf("read the destinations of source %s: %w", source.Name, drivers.Explain(err))
		}
		for j := range c.config.Destinations {
			if d := &c.config.Destinations[j]; d.Source == source.Name {
				if err := c.checkStart(source, d, registered); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// checkStart applies the rule of drivers.NewDestinationError. A test never has to state from.
func (c *child) checkStart(source *config.Source, d *config.Destination, registered drivers.RelayState) error {
	if d.Listener != nil {
		if err := c.checkListener(source, *d, registered); err != nil {
			return err
		}
	}
	switch {
	case !registered.MustStateFrom(*source, *d):
	case c.settings.Mode != modeTest:
		refusal := &drivers.NewDestinationError{Destination: d.Name, Beside: registered.Destinations}
		return outrider.WithHint(refusal, refusal.Advice(func(from string) string { return c.settings.fromSetting(*d, from) }))
	case d.Listener != nil || c.settings.RealDestinations: // the stored events are not this test's
		d.From = "now"
	default:
		d.From = "earliest"
	}
	return nil
}

// checkListener has the rules that apply only to listeners. Adding or renaming one is only a change of code,
// so it maintains the status column of an adopted table only if the file lists it, and it converts
// MySQL's outbox instead of taking the place of the registered destination.
func (c *child) checkListener(source *config.Source, d config.Destination, registered drivers.RelayState) error {
	l := c.settings.listener(d.Name)
	first := len(registered.Destinations) == 0
	switch {
	case source.Table != nil && !l.inFile:
		return outrider.WithHint(fmt.Errorf("the listener %s would be the first destination of the adopted table %s, and mark its rows as delivered", d.Name, source.Table.Name),
			fmt.Sprintf("add the table's own destination to the file; if the listener is to be that destination, add `destinations: [{name: %s}]`", d.Name))
	case source.Table != nil, slices.Contains(registered.Destinations, d.Name):
		return nil
	case registered.HasEvents && c.settings.Mode != modeTest && l.startIsUnclear(first):
		return outrider.WithHint(fmt.Errorf("the listener %s is new, and its types do not agree on whether it receives the stored events", d.Name),
			fmt.Sprintf("declare all its types with %s, or all with %s", c.settings.fromOption("earliest"), c.settings.fromOption("now")))
	case first && registered.RowLayout && registered.HasEvents && d.From == "now" && c.config.DestinationsOf(source.Name)[0].Name == d.Name:
		return outrider.WithHint(fmt.Errorf("the listener %s cannot skip the stored events, because the first destination of a MySQL outbox receives them", d.Name),
			"declare it with "+c.settings.fromOption("earliest")+"; if it must not receive them, first delete them from outbox_events")
	case !first && registered.RowLayout: // it has room for only the registered destination
		source.MySQL.Layout, c.elsewhere[source.Name] = "stream", registered.Destinations
	}
	return nil
}

// startIsUnclear reports whether the types of a new listener ask for different starts. The types that state
// none follow the others, except that those of an outbox's first listener expect the stored events.
func (l Listener) startIsUnclear(first bool) bool {
	stated := l.statedFroms()
	if !l.inheritsFrom || !slices.Contains(stated, "now") {
		return false
	}
	declared := l.declaredTypes(false)
	unstated := slices.ContainsFunc(declared.Types, func(name string) bool {
		return !slices.ContainsFunc(declared.Starts, func(s ops.TypeStart) bool { return slices.Contains(s.Types, name) })
	})
	return len(stated) > 1 || first && unstated
}

// fromSetting returns how the application states where a destination begins.
func (s Settings) fromSetting(d config.Destination, from string) string {
	switch {
	case d.Listener != nil:
		return s.fromOption(from)
	case s.Client == "":
		return "outrider.destinations." + d.Name + ".from=" + from
	}
	return fmt.Sprintf("`destinations: [{name: %s, from: %s}]` in the configuration file", d.Name, from)
}

// addedTypeAdvice says how the parent's client states where an added type begins.
func (s Settings) addedTypeAdvice(e *ops.AddedTypeError) string {
	const choice = "%s to receive its stored events, or %s to receive only later ones"
	switch s.Client {
	case "node":
		entry := func(from string) string {
			return fmt.Sprintf("fromByType: { %q: %q }", strings.Trim(e.Types[0], `"`), from)
		}
		return fmt.Sprintf("for each such type, give the listener "+choice, entry("earliest"), entry("now"))
	case "python":
		return fmt.Sprintf("register each such type apart from the listener's earlier types, with "+choice, s.fromOption("earliest"), s.fromOption("now"))
	}
	return fmt.Sprintf("give each such type a method that has none of the listener's earlier types, with "+choice, s.fromOption("earliest"), s.fromOption("now"))
}

// fromOption returns how the parent's client declares where a listener begins.
func (s Settings) fromOption(from string) string {
	switch s.Client {
	case "python":
		return fmt.Sprintf("from_=%q", from)
	case "node":
		return fmt.Sprintf("from: %q", from)
	}
	return "from = OutboxListener.From." + strings.ToUpper(from)
}
