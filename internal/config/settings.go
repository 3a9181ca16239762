package config

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/ops"
)

// DeliverySettings describes the destinations or the workers of a table, without secrets.
func (c *Config) DeliverySettings(src Source) (all []ops.DeliverySettings) {
	if src.IsTasks() {
		for _, w := range c.WorkersOf(src.Name) {
			types := w.Types
			if len(types) == 0 {
				types = []TaskType{{}}
			}
			for _, t := range types {
				all = append(all, ops.DeliverySettings{Destination: w.Name, Type: t.Name, Target: c.visibleTarget(redact.URL(w.URL.String())),
					Timeout: fmt.Sprint("timeout: ", cmp.Or(t.Timeout, w.Timeout))})
			}
		}
		return all
	}
	for _, d := range c.DestinationsOf(src.Name) {
		s := ops.DeliverySettings{Destination: d.Name, Match: d.Match.String(), Order: d.Order, Timeout: fmt.Sprint("publish_timeout: ", d.PublishTimeout)}
		if sink := d.Sink(); sink != nil {
			if t := sink.traits(); t.timeout > 0 && t.timeout <= d.PublishTimeout {
				s.Timeout = fmt.Sprintf("%s.%s: %v", d.sinkKey(), t.timeoutKey, t.timeout)
			}
			s.Target = c.visibleTarget(d.targets())
		}
		all = append(all, s)
	}
	return all
}

// targets is Address with the target of each route.
func (d Destination) targets() string {
	if len(d.Routes) == 0 {
		return d.Address()
	}
	var targets []string
	for _, r := range d.Rules() {
		targets = append(targets, d.Sink().address("/"+redact.URL(r.To.String())))
	}
	return strings.Join(targets, ", ")
}

var (
	httpURL = regexp.MustCompile(`https?://[^/\s]+/\S+`)
	// pathToken matches a segment that may authorize requests, as in the URL of a chat webhook.
	pathToken = regexp.MustCompile(`/[\w=:-]{20,}($|[/?,])`)
)

func (c *Config) visibleTarget(target string) string {
	return httpURL.ReplaceAllStringFunc(c.Redact(target), func(url string) string {
		return pathToken.ReplaceAllStringFunc(url, func(segment string) string {
			if !strings.ContainsAny(segment, "0123456789") && strings.ToLower(segment) == segment {
				return segment // words
			}
			return pathToken.ReplaceAllString(segment, "/"+Redacted+"$1")
		})
	})
}
