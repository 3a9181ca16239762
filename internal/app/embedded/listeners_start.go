package embedded

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/text/shell"
)

// checkListeners decides whether the listeners may start. It precedes the migrations, which can already
// copy or hand over the stored events.
//
// A listener has side effects, and adding or renaming one is only a change of code. One that is new beside
// another destination must therefore state whether it receives the stored events. For the same reason, a
// listener maintains the status column of an adopted table only if the file lists it.
func (c *child) checkListeners(ctx context.Context) error {
	if len(c.settings.Listeners) == 0 {
		return nil
	}
	drivers.SplitDestinations(ctx, c.config)
	c.elsewhere = map[string][]string{}
	for i := range c.config.Sources {
		source := &c.config.Sources[i]
		if !slices.ContainsFunc(c.config.DestinationsOf(source.Name), func(d config.Destination) bool { return d.Listener != nil }) {
			continue
		}
		registered, err := drivers.ReadRelayState(ctx, *source)
		if err != nil {
			return fmt.Errorf("read the destinations of source %s: %w", source.Name, drivers.Explain(err))
		}
		if registered.LacksMatches {
			return c.errLacksMatches(*source)
		}
		if source.Copies != nil {
			registered.Destinations = append(registered.Destinations, source.Copies.First.Name)
		}
		for j := range c.config.Destinations {
			if d := &c.config.Destinations[j]; d.Source == source.Name && d.Listener != nil {
				if err := c.checkStart(source, d, registered); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (c *child) checkStart(source *config.Source, d *config.Destination, registered drivers.RelayState) error {
	l := c.settings.listener(d.Name)
	switch {
	case source.Table != nil && !l.inFile:
		return outrider.WithHint(fmt.Errorf("the listener %s would be the first destination of the adopted table %s, and mark its rows as delivered", d.Name, source.Table.Name),
			fmt.Sprintf("add the table's own destination to the file; if the listener is to be that destination, add `destinations: [{name: %s}]`", d.Name))
	case source.Table != nil, slices.Contains(registered.Destinations, d.Name):
		return nil
	case len(registered.Destinations) == 0:
		if registered.HasEvents && d.From == "now" && c.config.DestinationsOf(source.Name)[0].Name == d.Name {
			return outrider.WithHint(fmt.Errorf("the listener %s cannot skip the stored events, because the first destination of a MySQL outbox receives them", d.Name),
				"declare it with "+c.settings.fromOption("earliest")+"; if it must not receive them, first delete them from outbox_events")
		}
		return nil
	case !l.statesFrom && c.settings.Mode == modeTest: // the stored events are not this test's
		d.From = "now"
	case !l.statesFrom:
		return outrider.WithHint(fmt.Errorf("the listener %s is new beside %s, so it must say where it begins", d.Name, strings.Join(registered.Destinations, ", ")),
			fmt.Sprintf("declare it with %s to receive all stored events, or with %s to receive only later ones; if you have renamed a listener, see docs/reference/listeners.md",
				c.settings.fromOption("earliest"), c.settings.fromOption("now")))
	}
	if registered.RowLayout { // it has room for only the registered destination
		source.MySQL.Layout, c.elsewhere[source.Name] = "stream", registered.Destinations
	}
	return nil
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

// errLacksMatches refuses tables with which an old instance would exclude the types that only a new one listens to.
func (c *child) errLacksMatches(source config.Source) error {
	command := "outrider migrate up --db " + shell.Quote(ownerDSN(*c.login.dsn.Load()))
	if source.Table != nil || source.Copies != nil || source.Name != c.config.Sources[0].Name {
		command = "outrider migrate up -c outrider.yaml"
	}
	return outrider.WithHint(fmt.Errorf("listeners require the migration matches, which source %s lacks", source.Name),
		"upgrade all instances without the listener first, and then with the login of the tables' owner, run: "+command)
}
