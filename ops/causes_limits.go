package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// waits returns what the processes of a destination have recently waited for, the newest sample first.
func (r *processReports) waits(destination string) (waits []timeseries.Wait) {
	for _, s := range r.samples {
		if r.now.Sub(s.End) < s.TTL/2 { // the process may have been killed since
			waits = append(waits, s.Destinations[destination].Waits...)
		}
	}
	return waits
}

// unmeasured returns why samples cannot name a limit, and the remedy. It is empty if they can.
func (r *processReports) unmeasured() string {
	switch {
	case errors.Is(r.err, ErrNoOpsTables):
		return "the cause is unknown without the ops tables; create them: outrider migrate up --set ops"
	case r.err != nil:
		return "the cause is unknown, because outbox_samples cannot be read; check this role's privileges"
	case len(r.samples) == 0:
		return "the cause is unknown, because no process records samples; check metrics.sample_every"
	}
	return ""
}

// eventLimits describes the waits of a destination's relays.
func (c *causeCollector) eventLimits(ctx context.Context, waits []timeseries.Wait) (findings []Finding, _ error) {
	d := c.backlog
	subject := rowsText(d.Pending.Add(d.Publishing).Add(d.Waiting), d.Name, false, "waits", "wait")
	for _, sampled := range waits {
		w := sampled.Wait
		f, command := Finding{Code: "limit-reached", Destination: d.Name, Limit: settingOf(w)}, listUndelivered(d.Name)
		var action string
		switch w.Kind {
		case relay.WaitKey:
			keys, err := c.busyKeys(ctx, w)
			if findings = append(findings, keys...); err != nil {
				return nil, err
			}
			continue
		case relay.WaitHost:
			if isLate(d) && !hasCode(findings, "host-backlog") { // several relays can report one
				findings = slices.Insert(findings, 0, hostFinding(d.Name, w))
			}
			continue
		case relay.WaitSetting:
			f.Message = fmt.Sprintf("%s on %s per relay%s", subject, f.Limit, receiverTime(w))
			if action = "if the receiver can take more, raise " + w.Setting + " or add relays"; w.Setting == "linger" {
				action = "lower linger; more relays do not help"
			}
		case relay.WaitReceiver:
			f.Code, f.Message, action = "receiver-slow", subject+" on responses"+receiverTime(w), "find out why the receiver is slow, and speed it up"
			if w.Unanswered { // other requests can succeed meanwhile
				action = "find out why the receiver is slow, or on which event it hangs"
				command = "outrider list" + commandOption("where", "state:publishing "+FilterTerm("destination", d.Name))
			}
		case relay.WaitRelay:
			f.Message = fmt.Sprintf("%s on a relay that reads and records %.0f per second", subject, w.PerSecond)
			action = "check the database's load; if the relay's CPU is saturated, add relays"
		default:
			continue
		}
		if w.Replays {
			action, command = "let the redrive or replay that takes the capacity finish, or pause it", "outrider ops list"
		}
		findings = append(findings, f.remedy(action, command))
	}
	return findings, nil
}

// hostFinding describes a relay.WaitHost. Whether other hosts have events in the backlog is not known.
func hostFinding(destination string, w relay.Wait) Finding {
	f := Finding{Code: "host-backlog", Destination: destination, Target: w.Host, Limit: settingOf(w)}
	waiting, relief := "events that wait for "+w.Host, "raise max_per_host if that host can take more"
	if w.Setting == "max_per_second" {
		relief = "raise max_per_second if that host can take more"
	} else if w.Latency == 0 {
		waiting, relief = "events that wait on max_per_second for "+w.Host, "raise relay.max_exceptions above the backlog"
	}
	f.Message = fmt.Sprintf("%s have reached %s, which delays any other host of %s", waiting, f.Limit, destination)
	return f.remedy(relief+", or move the other hosts to another destination (docs/destinations/http.md#several-hosts); to see the backlog", listUndelivered(destination))
}

// busyKeys has a finding for each key that a wait names. It counts the events of a single key.
func (c *causeCollector) busyKeys(ctx context.Context, w relay.Wait) (findings []Finding, _ error) {
	name := c.backlog.Name
	for _, key := range w.Keys {
		message := fmt.Sprintf("events for %s wait in order on %d keys, such as %q", name, w.KeyCount, key)
		if w.KeyCount == 1 {
			page, err := c.queries.scan(ctx, store.ScanParams{Destination: name, Key: key, States: []store.State{store.Pending, store.InHand, store.Waiting}, Limit: store.MaxRows})
			n := store.Count{N: int64(len(page.Events)), Estimate: page.Next != ""}
			if err != nil || n == (store.Count{}) { // it has caught up since the sample
				return nil, err
			}
			message = fmt.Sprintf("%s in order on key %q", rowsText(n, name, false, "waits", "wait"), key)
		}
		findings = append(findings, Finding{Code: "key-busy", Destination: name, Key: key, Message: message + receiverTime(w)}.
			remedy("speed up the receiver, or use finer keys; more relays do not help", listUndelivered(name, FilterTerm("key", key))))
	}
	return findings, nil
}

func receiverTime(w relay.Wait) string {
	unit := time.Microsecond
	for unit < time.Second && w.Latency >= 100*unit { // two digits
		unit *= 10
	}
	switch {
	case w.Unanswered:
		return fmt.Sprintf("; a request has been unanswered for at least %v", w.Latency.Round(unit))
	case w.Latency > 0:
		return fmt.Sprintf("; the receiver takes %v each", w.Latency.Round(unit))
	}
	return ""
}

func settingOf(w relay.Wait) string {
	if w.Setting == "" {
		return ""
	}
	return w.Setting + ": " + w.Value
}

// limitOfEntry returns the limit that delays an event, or the reason for which a task waits.
// head is the entry itself, or the one that blocks its key.
func (o Overview) limitOfEntry(e, head store.Entry) []Finding {
	if e.Task != nil && e.State == store.Pending && o.Causes.tasks != nil {
		return o.Causes.tasks.finding(e, "tasks"+ofType(e.Type)+" wait")
	}
	moving := head.State == store.Pending || head.State == store.InHand || head.State == store.Waiting && !hasError(&head)
	for _, f := range o.Causes.Limits {
		if moving && e.Task == nil && f.Destination == e.Destination && cmp.Or(f.Key, e.Key) == e.Key {
			return []Finding{f}
		}
	}
	return nil
}
