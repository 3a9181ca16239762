package ops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/store"
)

// DeliverySettings describes how a destination or a task worker is configured, for diagnosis.
// Viewers can read it, so it must not contain secrets.
type DeliverySettings struct {
	// Destination is the name of the destination or worker.
	Destination string
	// Type is one of a worker's task types. It is empty for all types.
	Type string
	// Target is the address, with the topic or path.
	Target string
	// Timeout is the key and the value that limit an attempt, such as "timeout: 30s".
	Timeout string
	// Match and Order are those of a destination.
	Match, Order string
	// OnFailed reports that the worker enqueues a failure task when a task of the type fails.
	OnFailed bool
}

// settingsInUse are the settings that running processes have reported, or else the configured ones.
type settingsInUse struct {
	tasks      bool
	all        []processSettings
	configured []DeliverySettings
	// complete reports that no process is known to run with other settings.
	complete bool
}

type processSettings struct {
	DeliverySettings
	process string // empty for the configuration
}

// settings needs no ops tables. Without them, or the privilege to read them, it uses the configuration.
func (q *Queries) settings(ctx context.Context, status store.Status) settingsInUse {
	processes, _ := q.service.processes(ctx, status.Relays)
	return q.settingsOf(status, processes)
}

// settingsOf is settings for a caller that has already read the processes.
func (q *Queries) settingsOf(status store.Status, processes []process) settingsInUse {
	s := settingsInUse{tasks: q.cfg.Tasks || status.Workers, complete: true, configured: q.cfg.Settings}
	for _, p := range processes {
		if p.report == nil || len(p.report.Settings) == 0 {
			s.complete = false
			continue
		}
		for _, reported := range p.report.Settings {
			s.all = append(s.all, processSettings{DeliverySettings(reported), p.Name})
		}
	}
	if len(s.all) == 0 {
		s.all = convertAll(q.cfg.Settings, func(c DeliverySettings) processSettings { return processSettings{DeliverySettings: c} })
	}
	return s
}

// of returns the settings that apply to a destination's events, or to the tasks of a type.
// An empty type stands for several.
func (s settingsInUse) of(destination, rowType string) []processSettings {
	return slices.DeleteFunc(slices.Clone(s.all), func(p processSettings) bool {
		if s.tasks {
			return p.Type != "" && rowType != "" && p.Type != rowType
		}
		return p.Destination != destination
	})
}

// match returns the match of a destination, if its relays agree on one.
func (s settingsInUse) match(destination string) string {
	all := slices.Compact(convertAll(s.of(destination, ""), func(p processSettings) string { return p.Match }))
	if len(all) != 1 {
		return ""
	}
	return all[0]
}

// serves is false only if it is known that no worker runs a type.
func (s settingsInUse) serves(taskType string) bool {
	return !s.tasks || !s.complete || len(s.all) == 0 || len(s.of("", taskType)) > 0
}

// locate adds the target and the limit that an error concerns to its advice.
func (s settingsInUse) locate(a Advice, destination, rowType string) Advice {
	if a.Code == adviceForeign || a.Code == adviceDatabase {
		return a
	}
	var targets, timeouts []string
	for _, p := range s.of(destination, rowType) {
		targets, timeouts = append(targets, p.Target), append(timeouts, p.Timeout)
	}
	if a.Limit = alternatives(timeouts); a.Limit != "" && a.Code == adviceTimeout {
		a.Text += " The limit is " + a.Limit + "."
		a.Remedy = strings.Replace(a.Remedy, "the timeout", a.Limit, 1)
	} else {
		a.Limit = ""
	}
	if a.Target = alternatives(targets); a.Target != "" && a.Target != TargetApplication && a.Category != "data" && a.Category != "mixed" {
		a.Text += cmp.Or(s.otherTargetSentence(destination, rowType), " The configured target is now "+a.Target+".")
		if !strings.Contains(a.Target, " ") { // of several, the one that fails is unknown
			a.Remedy += " (now " + a.Target + ")"
		}
	}
	return a
}

func alternatives(values []string) string {
	values = slices.DeleteFunc(values, func(v string) bool { return v == "" })
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(values))), " or ")
}

// checkSettings reports each destination or worker whose processes would treat a row differently,
// or have another target than this configuration.
func (q *Queries) checkSettings(ctx context.Context, status store.Status) (findings []Finding, _ error) {
	settings := q.settings(ctx, status)
	all := settings.all
	for i, p := range all {
		other := slices.IndexFunc(all[i:], func(o processSettings) bool {
			o.OnFailed = p.OnFailed                                                         // missingFailureHandlers reports this difference
			if cmp.Or(o.Target, TargetApplication) == cmp.Or(p.Target, TargetApplication) { // a Go worker of 0.10.0 reports none
				o.Target = p.Target
			}
			return p.Destination != "" && o.Destination == p.Destination && o.Type == p.Type && o.DeliverySettings != p.DeliverySettings
		})
		if other >= 0 && !slices.ContainsFunc(findings, func(f Finding) bool { return f.Destination == p.Destination }) {
			findings = append(findings, q.differingSettings(ctx, p, all[i+other]))
		}
	}
	for _, p := range all {
		f, differs := settings.otherTarget(p)
		if differs && !slices.ContainsFunc(findings, func(f Finding) bool { return f.Destination == p.Destination && f.Relay != "" }) {
			findings = append(findings, f)
		}
	}
	return append(findings, settings.missingFailureHandlers()...), nil
}

// differingSettings takes the process that agrees with this configuration to be the correct one.
func (q *Queries) differingSettings(ctx context.Context, a, b processSettings) Finding {
	f := Finding{Code: "relays-differ", Destination: a.Destination, Type: a.Type, Next: "outrider failures",
		Message: "the processes of " + a.Destination + " differ: " + differences(ctx, a, b)}
	if slices.Contains(q.cfg.Settings, a.DeliverySettings) {
		f.Relay = b.process
	} else if slices.Contains(q.cfg.Settings, b.DeliverySettings) {
		f.Relay = a.process
	}
	f.Fix = "unless a deployment is in progress, restart the process that has the wrong configuration"
	if f.Relay != "" {
		f.Fix = "unless a deployment is in progress, restart " + f.Relay + " with this configuration"
	}
	if a.Target != b.Target && !q.cfg.Tasks {
		f.Message += "; an event counts as delivered if either target has confirmed it"
		where := FilterTerm("relay", cmp.Or(f.Relay, "NAME")) + " " + FilterTerm("destination", a.Destination)
		if f.Relay != "" {
			f.Next, f.Remedy = previewCommand("replay", where), "restart "+f.Relay+" with this configuration, then replay its events"
		}
		f.Fix += "; then send its events to the correct target: " + previewCommand("replay", where)
	}
	return f
}

func differences(ctx context.Context, a, b processSettings) string {
	values := map[string][2]string{"target": {a.Target, b.Target}, "limit": {a.Timeout, b.Timeout}, "match": {a.Match, b.Match}, "order": {a.Order, b.Order}}
	var texts []string
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if v := values[key]; v[0] != v[1] {
			if key == "match" && maskOf(ctx).hasRules() && strings.Contains(v[0]+v[1], "header.") {
				v = [2]string{errtext.Masked, errtext.Masked}
			}
			texts = append(texts, fmt.Sprintf("the %s is %s in %s, but %s in %s", key, cmp.Or(v[0], "not set"), a.process, cmp.Or(v[1], "not set"), b.process))
		}
	}
	return strings.Join(texts, "; ")
}

// TargetApplication is the DeliverySettings.Target of handlers that run in the application. Advice omits it, because it cannot be wrong.
const TargetApplication = "the application"
