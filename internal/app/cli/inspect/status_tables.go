package inspect

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// WriteStatus writes the backlogs of a table beside their SLAs, and its processes.
func WriteStatus(w io.Writer, s ops.SourceStatus, slas ...ops.SLAAge) {
	switch {
	case len(s.Destinations) > 0:
		output.Table(w, backlogRows(s, slas)...)
		output.Table(w, lastDeliveryRows(s)...)
	case s.Tasks:
		fmt.Fprintln(w, "no worker has polled for tasks yet; to list the tasks: outrider list --tasks")
	default:
		fmt.Fprintln(w, "no destinations are registered yet")
	}
	writeQueues(w, s.Destinations)
	writeOpenBatches(w, s.Batches)
	writeSchedules(w, s.Destinations)
	writeProcesses(w, s)
	writeGaps(w, s)
	for _, warning := range s.Warnings {
		fmt.Fprintf(w, "warning: %s\n", output.Line(warning, 1000))
	}
}

// backlogRows has a row for each destination, followed by one for each type that has its own SLA.
func backlogRows(s ops.SourceStatus, slas []ops.SLAAge) [][]string {
	header := []string{"DESTINATION", "OLDEST", "PENDING", "PUBLISHING", "WAITING", "SCHEDULED", "FAILED", "BLOCKED KEYS", "LANES HELD"}
	if s.Tasks {
		header = []string{"WORKERS", "OLDEST", "QUEUED", "RUNNING", "RETRYING", "SCHEDULED", "FAILED"}
	}
	slas = slices.DeleteFunc(slices.Clone(slas), func(a ops.SLAAge) bool { return a.Default && !a.Breached })
	rows, columns := [][]string{header}, len(header)
	if len(slas) > 0 {
		rows[0] = append(header, "SLA")
	}
	for _, d := range s.Destinations {
		held, lanes := lanesHeld(d)
		pending := output.Count(d.Pending)
		if s.NeedsRebase {
			pending = "unknown"
		}
		own := len(rows)
		rows = append(rows, []string{
			d.Name, output.Age(output.Duration(d.OldestPendingSeconds)), pending, output.Count(d.Publishing), found(d.Waiting), found(d.Scheduled),
			since(d.Failed, d.OldestFailedSeconds), since(d.BlockedKeys, d.OldestBlockedSeconds), fmt.Sprintf("%d of %d", held, lanes),
		}[:columns])
		for _, a := range slas {
			switch {
			case a.Destination != d.Name:
			case a.Type == "":
				rows[own] = append(rows[own], slaText(a))
			default:
				oldest := output.Age(output.Duration(a.AgeSeconds))
				if a.Estimate {
					oldest = "up to " + oldest
				}
				rows = append(rows, slices.Concat([]string{"  type " + output.Line(a.Type, 80), oldest}, make([]string, columns-2), []string{slaText(a)}))
			}
		}
		if len(slas) > 0 && len(rows[own]) == columns {
			rows[own] = append(rows[own], "-")
		}
	}
	return rows
}

func lastDeliveryRows(s ops.SourceStatus) (rows [][]string) {
	for _, d := range s.Destinations {
		what, when := "last delivery to "+output.Line(d.Name, 200), "unknown"
		if s.Tasks {
			what = "last completed task"
		}
		if age := d.LastDeliverySeconds; age != nil {
			when = words.Age(output.Duration(*age)) + " ago"
			if output.Duration(*age) < time.Minute { // a busy process has probably delivered more since its last sample
				when = "at most " + when
			}
		}
		rows = append(rows, []string{what + ":", when})
	}
	return rows
}

func slaText(a ops.SLAAge) string {
	if a.Breached {
		return output.Age(output.Duration(a.MaxAgeSeconds)) + " BREACHED"
	}
	return output.Age(output.Duration(a.MaxAgeSeconds)) // not "met", because FAILED and scheduled rows do not count
}

// writeProcesses lists the relays and workers, and the former owners of lanes.
func writeProcesses(w io.Writer, s ops.SourceStatus) {
	var names []string
	states := map[string][]string{}
	add := func(name string, state ...string) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
		states[name] = append(states[name], state...)
	}
	for _, r := range s.Relays {
		seen := "seen " + output.Age(max(1, output.Duration(r.SeenSeconds))) + " ago"
		if r.Gone {
			seen = "disconnected, last " + seen
		}
		add("relay "+r.Name, seen)
	}
	versions := map[string]string{}
	for _, p := range s.Processes {
		if p.Kind == "worker" {
			add("worker "+p.Name, "reported "+words.Age(output.Duration(p.ReportedSeconds))+" ago")
		}
		versions[p.Kind+" "+p.Name] = p.Version
	}
	for _, d := range s.Destinations {
		left := formerLanes(d)
		for _, owner := range slices.Sorted(maps.Keys(left)) {
			add("relay "+owner, left[owner]...)
		}
	}
	rows := [][]string{{"PROCESS", "VERSION", "STATE"}}
	for _, name := range names {
		rows = append(rows, []string{output.Line(name, 90), output.Line(cmp.Or(versions[name], "-"), 80), strings.Join(states[name], "; ")})
	}
	if len(rows) > 1 {
		fmt.Fprintln(w)
		output.Table(w, rows...)
	}
}

// formerLanes describes, by owner, the lanes that still have the name of a relay that no longer holds them.
func formerLanes(d ops.DestinationStatus) map[string][]string {
	lanes := map[[2]string]int{}
	for _, l := range d.Leases {
		if l.Owner == "" || l.Held {
			continue
		}
		how := "released"
		switch expires := output.Duration(l.ExpiresSeconds); {
		case expires < 0:
			how = "expired " + output.Age(-expires) + " ago"
		case expires > 0:
			how = "expires in " + output.Age(expires)
		}
		lanes[[2]string{l.Owner, how}] += l.Lanes
	}
	byOwner := map[string][]string{}
	for key, n := range lanes {
		byOwner[key[0]] = append(byOwner[key[0]], fmt.Sprintf("lease on %s of %s %s", output.Plural(n, "lane", "lanes"), d.Name, key[1]))
		slices.Sort(byOwner[key[0]])
	}
	return byOwner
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

// found is for a state of which a bounded count can have missed all rows.
func found(c store.Count) string {
	if c.N == 0 && c.Estimate {
		return "none found"
	}
	return output.Count(c)
}

// since shows a number with the age of the oldest.
func since(c store.Count, oldestSeconds float64) string {
	if c.N == 0 || oldestSeconds <= 0 {
		return output.Count(c)
	}
	return output.Count(c) + ", " + output.Age(output.Duration(oldestSeconds))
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
