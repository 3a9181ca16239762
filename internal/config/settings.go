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
				all = append(all, ops.DeliverySettings{Destination: w.Name, Type: t.Name, Target: cmp.Or(w.ReportedTarget, c.visibleTarget(redact.URL(w.URL.String()))),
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

var (
	// httpURL has groups for the origin, the path, and the start of a query or fragment.
	httpURL = regexp.MustCompile(`(?i)^((?:https?://|\{)[^/?#]*)([^?#]*)([?#]?)`)
	// plainSegment matches lowercase words, versions and template fields. Any other segment may be a token.
	plainSegment = regexp.MustCompile(`^(?:(?:[a-z]{1,16}|v\d{1,2}|\{[^{}]*\})(?:[._-]|$))*$`)
)

// visibleTarget removes what may authorize requests, as the path of a chat webhook does.
// Validation refuses credentials before the host.
func (c *Config) visibleTarget(target string) string {
	target = c.Redact(target)
	url := httpURL.FindStringSubmatch(target)
	if url == nil {
		return target
	}
	path := strings.Split(url[2], "/")
	for i, segment := range path {
		if !plainSegment.MatchString(segment) {
			path[i] = Redacted
		}
	}
	if url[3] != "" {
		url[3] += Redacted
	}
	return url[1] + strings.Join(path, "/") + url[3]
}
