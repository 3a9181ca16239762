package idle

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"
)

var (
	selected = flag.String("layouts", "", "a regular expression that selects the layouts of a benchmark")
	list     = flag.Bool("statements", false, "list the statements by frequency")
	minute   = flag.Duration("minute", time.Minute, "shortens a trial run")
)

// prepareSelected prepares each selected layout without and with idle_poll. The layout postgres has
// its own servers, so that all their WAL is that of the process.
func prepareSelected(b *testing.B, all []layout) (processes []*process) {
	b.Helper()
	for _, l := range all {
		if regexp.MustCompile(*selected).MatchString(l.name) {
			for _, s := range []settings{l.settings, l.quiet()} {
				p := prepare(b, l.name, s, l.name == "postgres")
				if processes = append(processes, p); l.name == "postgres" {
					// Otherwise autovacuum would process the new catalogs during the measurement.
					p.exec(`alter database template1 is_template false`)
					p.exec(`drop database template1`)
					p.exec(`analyze`)
					p.exec(`vacuum`)
				}
			}
		}
	}
	return processes
}

// walPositions returns the current WAL position of each server of the layout postgres.
func walPositions(processes []*process) map[*process]float64 {
	positions := map[*process]float64{}
	for _, p := range processes {
		if p.name == "postgres" {
			var bytes float64
			check(p.t, p.db.QueryRowContext(p.t.Context(), `select pg_current_wal_insert_lsn() - '0/0'`).Scan(&bytes))
			positions[p] = bytes
		}
	}
	return positions
}

// BenchmarkStatements counts during the third idle minute.
//
// The first change of a page after a checkpoint logs the whole page. The WAL of PostgreSQL's default
// cycle is therefore estimated as one minute that begins with a checkpoint, and four without one.
// That omits autovacuum, which BenchmarkDelay includes.
func BenchmarkStatements(b *testing.B) {
	schemas := layout{name: "postgres-20-schemas", settings: settings{Dialect: "postgres", Events: true, Schemas: 20}}
	processes := prepareSelected(b, append(slices.Clone(layouts), schemas))
	startAll(processes)
	time.Sleep(*minute)
	first := walPositions(processes)
	for p := range first {
		p.exec(`checkpoint`)
	}
	time.Sleep(*minute)
	second := walPositions(processes)
	used := measure(processes, *minute)
	third := walPositions(processes)

	fmt.Printf("\n%-26s %9s %12s %8s\n", "layout", "idle_poll", "statements/s", "writes/s")
	for _, p := range processes {
		statements := "-"
		if p.counter != nil {
			statements = fmt.Sprintf("%.1f", used[p].statements)
		}
		fmt.Printf("%-26s %9s %12s %8.2f", p.name, p.IdlePoll, statements, used[p].writes)
		printWAL(second[p]-first[p]+4*(third[p]-second[p]), 5**minute)
		if *list {
			fmt.Println(used[p].list)
		}
	}
}

// printWAL ends a line of a table.
func printWAL(bytes float64, period time.Duration) {
	if bytes > 0 {
		fmt.Printf("   %.1f MB of WAL a day", bytes/1e6*24/period.Hours())
	}
	fmt.Println()
}

// BenchmarkDelay measures the time from a commit to its request. Each value is one sample of a delay
// between zero and the polling interval. A process with both gets an event, and then a task.
// It also measures the WAL of the last five minutes, which are one checkpoint cycle.
func BenchmarkDelay(b *testing.B) {
	processes := prepareSelected(b, layouts)
	startAll(processes)
	last := map[*process]time.Time{}
	deliverAfter := func(silence time.Duration) map[*process]string {
		results := map[*process]string{}
		for _, p := range processes {
			time.Sleep(silence - time.Since(last[p]))
			for _, delay := range p.deliverAll() {
				results[p] += fmt.Sprintf("%6d ms", delay.Milliseconds())
			}
			last[p] = time.Now()
		}
		return results
	}
	for _, p := range processes { // staggered, so that one delay does not lengthen the silence of the next process
		time.Sleep(300 * time.Millisecond)
		p.deliverAll()
		last[p] = time.Now()
	}
	short := deliverAfter(10 * time.Second)
	time.Sleep(5**minute - time.Since(last[processes[0]]))
	before := walPositions(processes)
	time.Sleep(5 * *minute)
	after := walPositions(processes)
	long := deliverAfter(10 * *minute)

	fmt.Printf("\n%-26s %9s %18s %18s\n", "layout", "idle_poll", "after 10 seconds", "after 10 minutes")
	for _, p := range processes {
		fmt.Printf("%-26s %9s %18s %18s", p.name, p.IdlePoll, short[p], long[p])
		printWAL(after[p]-before[p], 5**minute)
	}
}
