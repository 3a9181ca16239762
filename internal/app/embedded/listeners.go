package embedded

import (
	"fmt"
	"slices"
	"sync"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/embedded/channel"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/sink"
)

// listenerKey is the sink block of a listener's destination.
const listenerKey = "listener"

// addListeners gives each listener a destination. It precedes the properties, which can then refer to its name.
func (c *configurer) addListeners() error {
	for _, l := range c.Listeners {
		if err := config.CheckName(l.Name); err != nil {
			return fmt.Errorf("the name of a listener %w", err)
		}
	}
	if len(c.Listeners) > 0 && c.Mode == modePrint {
		return outrider.WithHint(fmt.Errorf("the listener %s runs only in embedded mode, so a separate relay cannot replace it", c.Listeners[0].Name),
			"keep embedded mode for the listeners, and write the file for the other destinations with outrider init")
	}
	for i, l := range c.Listeners {
		if slices.ContainsFunc(c.Listeners[:i], func(other Listener) bool { return other.Name == l.Name }) {
			return fmt.Errorf("the listener %s is declared twice", l.Name)
		}
		c.Listeners[i].inFile = slices.ContainsFunc(c.draft.Items("destinations"), func(d config.Block) bool { return d.Text("name") == l.Name })
		d := c.draft.From("the listener "+l.Name).Item("destinations", l.Name)
		d.Map(listenerKey)
		if l.From != "" {
			d.Default("from", l.From)
		}
	}
	return nil
}

// completeListeners follows the properties. It omits the listeners that only the settings have, as in an
// old instance during a deployment. Those that the file does not name go last, so none becomes the first
// destination of an adopted table or of MySQL's outbox by accident.
func (c *configurer) completeListeners() error {
	c.draft.RemoveItems("destinations", func(d config.Block) bool {
		absent := d.Has(listenerKey) && c.listener(d.Text("name")) == nil
		if absent {
			c.notice("the listener " + d.Text("name") + " does not run in this instance, which has no method for it")
		}
		return absent
	})
	for i, l := range c.Listeners {
		d := c.draft.From("the listener "+l.Name).Item("destinations", l.Name)
		c.Listeners[i].statesConcurrency = d.Map(listenerKey).Has("concurrency")
		c.Listeners[i].inheritsFrom = !d.Has("from") && !c.fromIsOnlyForTypes()
		if stated := l.statedFroms(); len(stated) == 1 && c.Listeners[i].inheritsFrom {
			d.Set("from", stated[0])
		}
		if len(l.Types) > 0 {
			d.Append("match", config.TypeMatch(l.Types))
		}
	}
	c.draft.MoveToEnd("destinations", func(d config.Block) bool {
		l := c.listener(d.Text("name"))
		return l != nil && !l.inFile
	})
	return nil
}

// listener returns nil if the parent has no listener of that name.
func (s Settings) listener(name string) *Listener {
	if i := slices.IndexFunc(s.Listeners, func(l Listener) bool { return l.Name == name }); i >= 0 {
		return &s.Listeners[i]
	}
	return nil
}

// statedFroms returns the distinct values of TypeFrom.
func (l Listener) statedFroms() (values []string) {
	for _, t := range l.TypeFrom {
		values = append(values, t.From)
	}
	return slices.Compact(slices.Sorted(slices.Values(values)))
}

// fromIsOnlyForTypes reports whether the client has separate settings for the start of a listener and of its types.
func (s Settings) fromIsOnlyForTypes() bool { return s.Client == "node" }

// declaredTypes returns the listener's types as the configuration has them. See ops.TypeStart for onlyIfAdded.
func (l Listener) declaredTypes(onlyIfAdded bool) *config.DeclaredTypes {
	declared := &config.DeclaredTypes{Types: config.LiteralTypes(l.Types)}
	for _, t := range l.TypeFrom {
		declared.Starts = append(declared.Starts, ops.TypeStart{Types: config.LiteralTypes(t.Types), Earliest: t.From == "earliest", OnlyIfAdded: onlyIfAdded})
	}
	return declared
}

// connectListeners gives each listener's destination its sink and its types. A test records no types,
// because its database can be that of a developer, and the stored events are not the test's.
func (c *child) connectListeners() {
	crashed := sync.OnceFunc(func() { close(c.crashed) })
	spare := c.spareSlots()
	for i, d := range c.config.Destinations {
		if l := d.Listener; l != nil {
			if c.settings.Mode != modeTest {
				c.config.Destinations[i].Declared = c.settings.listener(d.Name).declaredTypes(c.settings.fromIsOnlyForTypes())
			}
			l.Sink = c.channel.Listener(channel.ListenerConfig{Name: d.Name, Concurrency: l.Concurrency, Timeout: l.Timeout, Crashed: crashed,
				Spare:       spare[d.Name],
				MaxAttempts: func(m sink.Message) int { return maxAttempts(d, m) }})
		}
	}
}

func maxAttempts(d config.Destination, m sink.Message) int {
	retry := d.Retry
	if i := slices.IndexFunc(d.Retries, func(r config.RetryRule) bool { return r.Match.Match(m.Record) }); i >= 0 {
		retry = d.Retries[i].Retry
	}
	return max(0, retry.MaxAttempts)
}
