package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

type statusCmd struct {
	selection
}

func (c *statusCmd) Run(a *app) error {
	sources, err := c.namedSources(a)
	if err != nil {
		return err
	}
	if !c.remote(a) {
		sources = a.config.WithTaskTables(sources...)
	} else {
		sources = c.withFailingTasks(a, sources)
	}
	ctx, cancel := context.WithTimeout(a.ctx, openTimeout)
	defer cancel()
	var view statusView
	var all []ops.SourceStatus
	var shown []config.Source
	var failed []error // of sources that say nothing; the others do
	var hintFlags string
	unreachable := map[string]bool{} // by source; its tables share a database
	for _, src := range sources {
		if unreachable[src.Name] {
			continue
		}
		a.flags = c.ofTable(src, sources).flags()
		err := c.ofTable(src, sources).withNamedSource(a, src, func(svc service) error {
			overview, err := svc.Overview(ctx)
			if err != nil {
				return err
			}
			s := overview.Status
			slices.SortStableFunc(s.Destinations, func(x, y ops.DestinationStatus) int {
				return cmp.Compare(y.OldestPendingSeconds, x.OldestPendingSeconds)
			})
			slices.SortStableFunc(s.Relays, livingFirst)
			for i, x := range s.Warnings {
				s.Warnings[i] = runnable(x, a.flags)
			}
			forget := func(destination string) string { return "" }
			if overview.CanRetire {
				forget = func(destination string) string {
					return ", or retire it: outrider retire " + quote(destination) + a.flags
				}
			}
			s.Warnings = append(s.Warnings, c.findings(s, forget, c.named(a, src.Name))...)
			s.Warnings = append(s.Warnings, c.excludedWarnings(a, src.Name, s)...)
			s.Warnings = append(s.Warnings, expiredWarnings(s, a.flags)...)
			monitored := viewMonitor(overview)
			if err := overview.ReportErr; err != nil {
				s.Warnings = append(s.Warnings, "SLAs, breakers or pauses may be missing: "+err.Error())
			}
			s.Warnings = append(s.Warnings, monitored.pauseWarnings(a.flags)...)
			s.Warnings = append(s.Warnings, monitored.operationWarnings(a.flags)...)
			s.Warnings = append(s.Warnings, monitored.captureWarnings(src.Captured != nil, a.flags)...)
			s.Warnings = append(s.Warnings, a.unusedCopiesWarnings(src)...)
			all = append(all, s)
			shown = append(shown, src)
			v := viewStatus(src.Label(), s)
			v.monitorView = monitored
			view.Sources = append(view.Sources, v)
			return nil
		})
		unreachable[src.Name] = errors.As(err, new(*net.OpError)) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, dbserver.ErrUnresponsive)
		if err != nil && len(sources) > 1 {
			err = outrider.WithHint(fmt.Errorf("source %s: %w", src.Name, err), outrider.Hint(err))
		}
		if err != nil {
			failed = append(failed, err)
		}
		if hintFlags == "" && outrider.Hint(err) != "" {
			hintFlags = a.flags
		}
	}
	if hintFlags != "" { // only the first hint is printed, and its command must name that source
		a.flags = hintFlags
	}
	if len(shown) == 0 {
		return errors.Join(failed...)
	}
	err = a.print(view, func(w io.Writer) {
		for i, s := range all {
			if len(sources) > 1 {
				fmt.Fprintf(w, "source %s\n", shown[i].Label())
			}
			view.Sources[i].writeCauses(w, c.ofTable(shown[i], shown).flags())
			writeStatus(w, s)
			view.Sources[i].write(w)
		}
	}, c.next(shown, all, view))
	return errors.Join(append(failed, err)...)
}

func writeStatus(w io.Writer, s ops.SourceStatus) {
	if s.Tasks {
		writeTasks(w, s)
		writeWarnings(w, s)
		return
	}
	rows := [][]string{{"DESTINATION", "OLDEST", "PENDING", "PUBLISHING", "WAITING", "SCHEDULED", "FAILED", "BLOCKED KEYS", "LANES HELD"}}
	for _, d := range s.Destinations {
		held, lanes := lanesHeld(d)
		pending := count(d.Pending)
		if s.NeedsRebase {
			pending = "unknown"
		}
		rows = append(rows, []string{
			d.Name, age(duration(d.OldestPendingSeconds)), pending, count(d.Publishing), count(d.Waiting), count(d.Scheduled),
			since(d.Failed, d.OldestFailedSeconds), since(d.BlockedKeys, d.OldestBlockedSeconds), fmt.Sprintf("%d of %d", held, lanes),
		})
	}
	if len(rows) == 1 {
		fmt.Fprintln(w, "no destinations are registered yet; start a relay first")
	} else {
		table(w, rows...)
	}
	for _, r := range s.Relays {
		seen := "seen " + age(max(1, duration(r.SeenSeconds))) + " ago"
		if r.Gone {
			seen = "disconnected, last " + seen
		}
		fmt.Fprintf(w, "relay %s, %s\n", line(r.Name, 80), seen)
	}
	if alive(s) == 0 && !s.NeedsRebase {
		fmt.Fprintln(w, "no relay is running")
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
	fmt.Fprintf(w, "%s in the row IDs, where a transaction may still commit events", plural(s.OpenGaps, "open gap", "open gaps"))
	if s.OldestTransactionSeconds > 0 {
		fmt.Fprintf(w, "; the server's oldest writing transaction began %s ago", age(duration(s.OldestTransactionSeconds)))
	}
	fmt.Fprintln(w)
}

func writeWarnings(w io.Writer, s ops.SourceStatus) {
	for _, x := range s.Warnings {
		fmt.Fprintf(w, "warning: %s\n", line(x, 1000))
	}
}

// writeTasks is the same for tasks, of which any worker takes the next.
func writeTasks(w io.Writer, s ops.SourceStatus) {
	rows := [][]string{{"WORKERS", "OLDEST", "PENDING", "RUNNING", "WAITING", "SCHEDULED", "FAILED"}}
	for _, d := range s.Destinations {
		rows = append(rows, []string{
			d.Name, age(duration(d.OldestPendingSeconds)), count(d.Pending), count(d.Publishing), count(d.Waiting), count(d.Scheduled), since(d.Failed, d.OldestFailedSeconds),
		})
	}
	if len(rows) == 1 {
		fmt.Fprintln(w, "no worker has polled for tasks yet; to list the tasks: outrider list --tasks")
		return
	}
	table(w, rows...)
}

// since shows a number with the age of the oldest.
func since(c store.Count, oldestSeconds float64) string {
	if c.N == 0 || oldestSeconds <= 0 {
		return count(c)
	}
	return count(c) + ", " + age(duration(oldestSeconds))
}

// next is what helps most: a restored database first, where no relay starts, then
// what stops delivery now, then what failed, then whatever else delays delivery.
func (c *statusCmd) next(sources []config.Source, all []ops.SourceStatus, view statusView) string {
	flags := func(i int) string { return c.ofTable(sources[i], sources).flags() }
	for i, s := range all {
		if s.NeedsRebase {
			return "outrider rebase --dry-run" + flags(i)
		}
		if c := view.Sources[i].Capture; c != nil && c.State == "lost" {
			return "outrider capture resync" + flags(i)
		}
		if sources[i].Captured != nil && view.Sources[i].Capture == nil && alive(s) == 0 { // a relay needs capture to be installed
			return "outrider doctor" + flags(i)
		}
	}
	running, stalled, known, dev, failed := true, false, false, true, ""
	for i, s := range all {
		served := s.Tasks || alive(s) > 0
		for _, d := range s.Destinations {
			known, dev = true, dev && d.Name == config.Dev
			stalled = stalled || !served && d.Pending.N+d.Publishing.N+d.Waiting.N > 0
			if d.Failed.N > 0 && failed == "" {
				failed = commandForFailed(d) + flags(i)
			}
		}
		running = running && served
	}
	if stalled || !running && failed == "" {
		return c.start(known, known && dev)
	}
	for i := range all {
		if command := commandForCause(view.Sources[i].monitorView); command != "" {
			return command + flags(i)
		}
	}
	if failed != "" {
		return failed
	}
	for i, s := range all {
		if command := commandForDelay(s, view.Sources[i].monitorView, sources[i].Captured != nil); command != "" {
			return command + flags(i)
		}
	}
	return "outrider list" + flags(0)
}

// start is how a relay is started. For destinations that are known it takes a
// file, or the program that has the relay in it: another sink would take what is meant
// for them. dev: there is none but that of outrider dev.
func (c *statusCmd) start(known, dev bool) string {
	switch {
	case c.File != "":
		return "outrider run -c " + quote(c.File)
	case dev:
		return "outrider dev" + c.flags() + " --to URL (use the previous URL)"
	case known:
		return "outrider run -c FILE with these destinations, or start the application that embeds the relay"
	default:
		return "outrider run -c FILE (docs/tutorial.md explains the file)"
	}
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

// alive is how many relays live.
func alive(s ops.SourceStatus) int {
	n := 0
	for _, r := range s.Relays {
		if !r.Gone {
			n++
		}
	}
	return n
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
		switch expires := duration(l.ExpiresSeconds); {
		case expires < 0:
			how = "lease expired " + age(-expires) + " ago"
		case expires > 0:
			how = "relay disconnected, lease expires in " + age(expires)
		}
		lanes[left{l.Owner, how}] += l.Lanes
	}
	var out []string
	for l, n := range lanes {
		out = append(out, fmt.Sprintf("%s of relay %s: %s", plural(n, "lane", "lanes"), line(l.owner, 80), l.how))
	}
	slices.Sort(out)
	return out
}

// named reports, with a configuration file, whether it has a destination of that
// name for a source. Without one whoever started the relays knows.
func (c *statusCmd) named(a *app, source string) func(destination string) bool {
	return func(name string) bool {
		return c.File == "" || slices.ContainsFunc(a.config.Destinations, func(d config.Destination) bool {
			return d.Name == name && d.Source == source
		})
	}
}

// findings are warnings about who serves what. forget tells how a destination is given
// up, where it can be.
func (c *statusCmd) findings(s ops.SourceStatus, forget func(string) string, named func(string) bool) []string {
	var out []string
	if s.Tasks || s.NeedsRebase { // a running relay cannot register before the rebase
		return out
	}
	var waiting []string
	for _, d := range s.Destinations {
		// Not those that are SCHEDULED: a relay would not send them now.
		var n store.Count
		for _, x := range []store.Count{d.Pending, d.Publishing, d.Waiting} {
			n = n.Add(x)
		}
		if n.N > 0 && named(d.Name) {
			waiting = append(waiting, count(n)+" to "+d.Name)
		}
		if n.N > 0 && !named(d.Name) && alive(s) == 0 {
			out = append(out, fmt.Sprintf("backlog of %s for destination %s, which is not defined in %s; "+
				"add it to that file%s", count(n), d.Name, c.File, forget(d.Name)))
		}
		if held, _ := lanesHeld(d); held == 0 && alive(s) > 0 {
			out = append(out, fmt.Sprintf("no running relay serves destination %s, so its events are not delivered and cannot be cleaned up; "+
				"add it to a relay's configuration%s", d.Name, forget(d.Name)))
		}
	}
	if alive(s) == 0 && len(waiting) > 0 {
		out = append(out, "no relay is running, and events are waiting to be sent: "+strings.Join(waiting, ", ")+"; start one: "+c.start(true, false))
	}
	return out
}
