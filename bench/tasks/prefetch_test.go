package tasks

import (
	"flag"
	"testing"

	"github.com/outrider-dev/outrider"
)

var prefetch = flag.Int("prefetch", -1, "the worker's prefetch in BenchmarkPrefetch; negative: twice its concurrency")

// BenchmarkPrefetch repeats two cases of BenchmarkRiver with prefetch.
func BenchmarkPrefetch(b *testing.B) {
	run := func(d *database) {
		if d.worker.Prefetch = *prefetch; *prefetch < 0 {
			d.worker.Prefetch = 2 * d.concurrency
		}
		compareDrains(d.B, d.goHandlers("go"), d.river())
		d.ReportMetric(float64(d.worker.Prefetch), "prefetch")
	}
	b.Run("Slow", func(b *testing.B) { run(newSlowDatabase(b)) })
	b.Run("Empty", func(b *testing.B) { run(newDatabaseWithTypes(b, outrider.Postgres, usualTypes)) })
}
