// Package inspect has the commands that only read: status, top, list, show, explain, trace, tail, failures and doctor.
package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/cli/output"
	"github.com/outrider-dev/outrider/internal/cli/selection"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// Status is the command status.
type Status struct {
	selection.Flags
}

func (c *Status) Run(t *selection.Table) (*output.Result, error) {
	sources, err := t.ReadableTables()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(t.Ctx, selection.OpenTimeout)
	defer cancel()
	var view StatusView
	var tables []statusOfTable
	var failed []error               // the other sources are still reported
	unreachable := map[string]bool{} // by source; its tables share a database
	for _, src := range sources {
		if unreachable[src.Name] {
			continue
		}
		one := t.OfTable(src, sources)
		overview, err := one.ReadOverview(ctx, src)
		if err == nil {
			status := newStatusOfTable(one, src, overview)
			tables, view.Sources = append(tables, status), append(view.Sources, status.view(src.Label()))
			continue
		}
		unreachable[src.Name] = errors.As(err, new(*net.OpError)) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, dbserver.ErrUnresponsive) ||
			ops.ErrorFinding("", err).Code == "database-unreachable"
		if len(sources) > 1 {
			err = fmt.Errorf("source %s: %w", src.Name, err)
		}
		failed = append(failed, output.WithRunnableHint(err, one.HintFlags))
	}
	if len(tables) == 0 {
		return nil, errors.Join(failed...)
	}
	return t.Result(view, func(w io.Writer) {
		for i, one := range tables {
			if len(sources) > 1 {
				fmt.Fprintf(w, "source %s\n", view.Sources[i].Source)
			}
			writeReasons(w, one.reasons)
			WriteStatus(w, one.status)
			one.monitor.write(w, one.status.Destinations)
		}
	}, nextForStatus(tables)), errors.Join(failed...)
}

// statusOfTable is what status prints for one table.
type statusOfTable struct {
	status  ops.SourceStatus
	monitor monitorView
	reasons []ops.Finding
	flags   string
}

func newStatusOfTable(t *selection.Table, src config.Source, o ops.Overview) statusOfTable {
	if src.Captured != nil && o.Status.Capture == nil {
		o.Status.Conditions = append(o.Status.Conditions, ops.Finding{Code: "capture-missing",
			Message: "capture is not installed, or this role cannot read outbox_capture", Fix: "run: outrider migrate up"})
	}
	one := statusOfTable{status: withoutRepeatedWarnings(o.Status), monitor: viewMonitor(o), reasons: diagnose(t, o), flags: t.Args()}
	slices.SortStableFunc(one.status.Destinations, func(x, y ops.DestinationStatus) int {
		return cmp.Compare(y.OldestPendingSeconds, x.OldestPendingSeconds)
	})
	slices.SortStableFunc(one.status.Relays, livingFirst)
	for i, warning := range one.status.Warnings {
		one.status.Warnings[i] = output.Runnable(warning, one.flags)
	}
	one.status.Warnings = append(one.status.Warnings, t.UnusedCopiesWarnings(src)...)
	return one
}

// withoutRepeatedWarnings omits the store's warnings that are among the reasons.
func withoutRepeatedWarnings(s ops.SourceStatus) ops.SourceStatus {
	s.Warnings = slices.DeleteFunc(slices.Clone(s.Warnings), func(warning string) bool {
		return slices.ContainsFunc(s.Conditions, func(f ops.Finding) bool { return strings.HasPrefix(warning, f.Message) })
	})
	return s
}

// inOwnField lists the reasons that are not also warnings in JSON, because other fields report them.
var inOwnField = []string{"relay-stopped", "delivery-failing", "breaker-open", "cause-unknown", "failed-events", "keys-blocked", "sla-exceeded", "rows-discarded", "events-filtered"}

func (t statusOfTable) view(label string) sourceView {
	v := viewStatus(label, t.status)
	v.monitorView, v.Warnings = t.monitor, slices.Clone(v.Warnings)
	v.Reasons = t.reasons
	for _, f := range t.reasons {
		if !slices.Contains(inOwnField, f.Code) {
			v.Warnings = append(v.Warnings, reasonText(f)+"; "+f.Fix)
		}
	}
	return v
}

// nextForStatus returns the command of the first reason that has one.
func nextForStatus(tables []statusOfTable) string {
	var all []ops.Finding
	for _, t := range tables {
		all = append(all, t.reasons...)
	}
	if all = slices.DeleteFunc(all, func(f ops.Finding) bool { return f.Next == "" }); len(all) == 0 {
		return "outrider list" + tables[0].flags
	}
	return slices.MinFunc(all, ops.CompareReasons).Next
}

// WriteStatus writes the backlogs of a table.
func WriteStatus(w io.Writer, s ops.SourceStatus) {
	if s.Tasks {
		writeTasks(w, s)
		writeWarnings(w, s)
		return
	}
	rows := [][]string{{"DESTINATION", "OLDEST", "PENDING", "PUBLISHING", "WAITING", "SCHEDULED", "FAILED", "BLOCKED KEYS", "LANES HELD"}}
	for _, d := range s.Destinations {
		held, lanes := lanesHeld(d)
		pending := output.Count(d.Pending)
		if s.NeedsRebase {
			pending = "unknown"
		}
		rows = append(rows, []string{
			d.Name, output.Age(output.Duration(d.OldestPendingSeconds)), pending, output.Count(d.Publishing), output.Count(d.Waiting), output.Count(d.Scheduled),
			since(d.Failed, d.OldestFailedSeconds), since(d.BlockedKeys, d.OldestBlockedSeconds), fmt.Sprintf("%d of %d", held, lanes),
		})
	}
	if len(rows) == 1 {
		fmt.Fprintln(w, "no destinations are registered yet")
	} else {
		output.Table(w, rows...)
	}
	for _, r := range s.Relays {
		seen := "seen " + output.Age(max(1, output.Duration(r.SeenSeconds))) + " ago"
		if r.Gone {
			seen = "disconnected, last " + seen
		}
		fmt.Fprintf(w, "relay %s, %s\n", output.Line(r.Name, 80), seen)
	}
	for _, d := range s.Destinations {
		for _, left := range leftBehind(d) {
			fmt.Fprintf(w, "%s: %s\n", d.Name, left)
		}
	}
	writeGaps(w, s)
	writeWarnings(w, s)
}

// writeGaps describes the gaps of a MySQL stream. They are normal, and delay no committed event.
func writeGaps(w io.Writer, s ops.SourceStatus) {
	if s.OpenGaps == 0 {
		return
	}
	fmt.Fprintf(w, "%s in the row IDs, where a transaction may still commit events", output.Plural(s.OpenGaps, "open gap", "open gaps"))
	if s.OldestTransactionSeconds > 0 {
		fmt.Fprintf(w, "; the server's oldest writing transaction began %s ago", output.Age(output.Duration(s.OldestTransactionSeconds)))
	}
	fmt.Fprintln(w)
}

func writeWarnings(w io.Writer, s ops.SourceStatus) {
	for _, x := range s.Warnings {
		fmt.Fprintf(w, "warning: %s\n", output.Line(x, 1000))
	}
}

// writeTasks is the same for tasks, of which any worker takes the next.
func writeTasks(w io.Writer, s ops.SourceStatus) {
	rows := [][]string{{"WORKERS", "OLDEST", "QUEUED", "RUNNING", "RETRYING", "SCHEDULED", "FAILED"}}
	for _, d := range s.Destinations {
		rows = append(rows, []string{
			d.Name, output.Age(output.Duration(d.OldestPendingSeconds)), output.Count(d.Pending), output.Count(d.Publishing), output.Count(d.Waiting), output.Count(d.Scheduled), since(d.Failed, d.OldestFailedSeconds),
		})
	}
	if len(rows) == 1 {
		fmt.Fprintln(w, "no worker has polled for tasks yet; to list the tasks: outrider list --tasks")
		return
	}
	output.Table(w, rows...)
	writeSchedules(w, s.Destinations)
}

// since shows a number with the age of the oldest.
func since(c store.Count, oldestSeconds float64) string {
	if c.N == 0 || oldestSeconds <= 0 {
		return output.Count(c)
	}
	return output.Count(c) + ", " + output.Age(output.Duration(oldestSeconds))
}

// livingFirst: those that are gone are history, and there may be many.
func livingFirst(x, y ops.RelayStatus) int {
	switch {
	case x.Gone == y.Gone:
		return 0
	case x.Gone:
		return 1
	default:
		return -1
	}
}

// lanesHeld is how many of a destination's lanes a relay that lives has.
func lanesHeld(d ops.DestinationStatus) (held, all int) {
	for _, l := range d.Leases {
		all += l.Lanes
		if l.Held {
			held += l.Lanes
		}
	}
	return held, all
}

// leftBehind tells of the lanes that are still in the name of an owner who does
// not hold them any more.
func leftBehind(d ops.DestinationStatus) []string {
	type left struct{ owner, how string }
	lanes := map[left]int{}
	for _, l := range d.Leases {
		if l.Owner == "" || l.Held {
			continue
		}
		how := "lease released"
		switch expires := output.Duration(l.ExpiresSeconds); {
		case expires < 0:
			how = "lease expired " + output.Age(-expires) + " ago"
		case expires > 0:
			how = "relay disconnected, lease expires in " + output.Age(expires)
		}
		lanes[left{l.Owner, how}] += l.Lanes
	}
	var out []string
	for l, n := range lanes {
		out = append(out, fmt.Sprintf("%s of relay %s: %s", output.Plural(n, "lane", "lanes"), output.Line(l.owner, 80), l.how))
	}
	slices.Sort(out)
	return out
}
