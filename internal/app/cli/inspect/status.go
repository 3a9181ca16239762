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

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/ops"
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
	if len(sources) == 0 {
		return t.Result(StatusView{Sources: []sourceView{}}, func(w io.Writer) {
			fmt.Fprintln(w, "only the inbox is cleaned; there is no destination or worker")
		}, "outrider cleanup history"+t.Args()), nil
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
	next := nextForStatus(tables)
	return t.Result(view, func(w io.Writer) {
		if len(failed) == 0 && !t.OmitsTasks && !slices.ContainsFunc(tables, statusOfTable.mayHaveProblems) {
			fmt.Fprint(w, allClear(tables), "\n\n")
		}
		for i, one := range tables {
			if len(sources) > 1 {
				fmt.Fprintf(w, "source %s\n", view.Sources[i].Source)
			}
			writeReasons(w, one.reasons, next)
			WriteStatus(w, one.status, one.monitor.SLA...)
			writeCapture(w, one.monitor.Capture)
		}
	}, next), errors.Join(failed...)
}

// statusOfTable is what status prints for one table.
type statusOfTable struct {
	status  ops.SourceStatus
	monitor monitorView
	reasons []ops.Finding
	flags   string
	// forecast is ops.Overview.Forecast.
	forecast string
}

func newStatusOfTable(t *selection.Table, src config.Source, o ops.Overview) statusOfTable {
	if src.Captured != nil && o.Status.Capture == nil {
		o.Status.Conditions = append(o.Status.Conditions, ops.Finding{Code: "capture-missing",
			Message: "capture is not installed, or this role cannot read outbox_capture", Fix: "run: outrider migrate up"})
	}
	one := statusOfTable{status: withoutRepeatedWarnings(o.Status), monitor: viewMonitor(o), reasons: diagnose(t, o), flags: t.Args(), forecast: o.Forecast()}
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

// allClear is the headline for tables that have no problem now.
func allClear(tables []statusOfTable) string {
	for _, t := range tables {
		if t.forecast != "" {
			return "nothing has failed, and nothing is late yet, but " + output.Printable(t.forecast)
		}
	}
	return "nothing is late, and nothing has failed"
}

// mayHaveProblems is also true without SLAs, because no age was checked then.
func (t statusOfTable) mayHaveProblems() bool {
	isProblem := func(f ops.Finding) bool { return f.Code != "replay-running" }
	return slices.ContainsFunc(t.reasons, isProblem) || len(t.status.Warnings) > 0 ||
		len(t.monitor.SLA) == 0 || slices.ContainsFunc(t.status.Destinations, t.exceedsEverySLA)
}

// exceedsEverySLA can be true without a reported breach, because the ages of the SLAs are read after the backlog.
func (t statusOfTable) exceedsEverySLA(d ops.DestinationStatus) bool {
	return !slices.ContainsFunc(t.monitor.SLA, func(a ops.SLAAge) bool {
		return a.Destination == d.Name && d.OldestPendingSeconds <= a.MaxAgeSeconds
	})
}

// withoutRepeatedWarnings omits the store's warnings that are among the reasons.
func withoutRepeatedWarnings(s ops.SourceStatus) ops.SourceStatus {
	s.Warnings = slices.DeleteFunc(slices.Clone(s.Warnings), func(warning string) bool {
		problem, _, _ := strings.Cut(warning, "; ") // in a finding, it can follow the database's error
		return slices.ContainsFunc(s.Conditions, func(f ops.Finding) bool {
			return strings.HasPrefix(warning, f.Message) || strings.HasSuffix(f.Message, "; "+problem)
		})
	})
	return s
}

// inOwnField lists the reasons that are not also warnings in JSON, because other fields report them.
var inOwnField = []string{"relay-stopped", "delivery-failing", "breaker-open", "cause-unknown", "failed-events", "keys-blocked", "sla-exceeded", "rows-discarded", "events-filtered",
	"key-busy", "limit-reached", "worker-waiting", "receiver-slow", "published-elsewhere", "ids-repeated", "events-young", "table-unserved", "rows-uncommitted",
	"schedule-undeclared", "tasks-interrupted", "matches-differed", "type-excluded", "replay-running", "task-snoozing-long", "host-backlog"}

func (t statusOfTable) view(label string) sourceView {
	v := viewStatus(label, t.status)
	v.monitorView, v.Warnings = t.monitor, slices.Clone(v.Warnings)
	v.Reasons = t.reasons
	for _, f := range t.reasons {
		if !slices.Contains(inOwnField, f.Code) {
			v.Warnings = append(v.Warnings, output.Line(f.Message, 1000)+"; "+f.Fix)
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
	if all = slices.DeleteFunc(all, func(f ops.Finding) bool { return f.Next == "" || f.Because != "" }); len(all) == 0 {
		return "outrider list" + tables[0].flags
	}
	return slices.MinFunc(all, ops.CompareReasons).Next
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
