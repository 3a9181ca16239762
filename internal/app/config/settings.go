package config

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/ops"
)

// DeliverySettings describes the destinations or the workers of a table, without secrets.
func (c *Config) DeliverySettings(src Source) (all []ops.DeliverySettings) {
	if src.IsTasks() {
		for _, w := range c.WorkersOf(src.Name) {
			target := ops.TargetApplication
			if w.HasEndpoint() {
				target = c.visibleTarget(redact.URL(w.URL.String()))
			}
			types := w.Types
			if len(types) == 0 {
				types = []TaskType{{}}
			}
			for _, t := range types {
				all = append(all, ops.DeliverySettings{Destination: w.Name, Type: t.Name, Target: target,
					Timeout: fmt.Sprint("timeout: ", cmp.Or(t.Timeout, w.Timeout)), OnFailed: t.OnFailed})
			}
		}
		return all
	}
	for _, d := range c.DestinationsOf(src.Name) {
		s := ops.DeliverySettings{Destination: d.Name, Match: d.Match.String(), Order: d.Order, Timeout: fmt.Sprint("publish_timeout: ", d.PublishTimeout)}
		if sink := d.Sink(); sink != nil {
			if t := sink.traits(); t.timeout > 0 && t.timeout <= d.PublishTimeout {
				s.Timeout = fmt.Sprintf("%s.%s: %v", d.SinkKey(), t.timeoutKey, t.timeout)
			}
			s.Target = c.visibleTargets(d)
		}
		all = append(all, s)
	}
	return all
}

// visibleTargets is Destination.Address with the target of each route.
func (c *Config) visibleTargets(d Destination) string {
	if len(d.Routes) == 0 {
		return c.visibleTarget(d.Address())
	}
	var targets []string
	for _, r := range d.Rules() {
		targets = append(targets, c.visibleTarget(d.Sink().address("/"+redact.URL(r.To.String()))))
	}
	return strings.Join(targets, ", ")
}

// visibleTarget removes what may authorize requests. Validation refuses credentials before the host.
func (c *Config) visibleTarget(target string) string { return redact.Webhook(c.Redact(target)) }
