package ops_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
)

func TestRetentionChangesAreAudited(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		const entries = "outbox_audit where action = 'retention.set'"
		withPeriod := func(d time.Duration) *ops.Cleaner {
			return f.cleaner(f.store, ops.Config{Policy: ops.Policy{Published: d}})
		}
		_, err := withPeriod(time.Hour).RunOnce(f.Context(), ops.RunOptions{DryRun: true})
		f.check(err)
		equal(f, "entries after a dry run", f.count(entries), 0)
		f.run(withPeriod(14*24*time.Hour), nil)
		f.run(withPeriod(14*24*time.Hour), nil)
		equal(f, "entries after two runs with one period", f.count(entries), 1)

		// No run is due, and several relays start with the new period.
		stop := f.background(func(ctx context.Context) {
			var relays sync.WaitGroup
			for range 3 {
				cleaner := withPeriod(6 * time.Minute)
				relays.Go(func() { cleaner.Run(ctx) })
			}
			relays.Wait()
		})
		testkit.Until(f, "the change is recorded", func() bool { return f.count(entries) > 1 })
		f.run(withPeriod(6*time.Minute), nil)
		stop()
		equal(f, "entries after the change", f.count(entries), 2)
		var details string
		f.check(f.db.QueryRow("select details from " + entries + " order by id desc limit 1").Scan(&details))
		if want := "published: 6 minutes, discarded: forever, without an archive; previously published: 14 days"; !strings.Contains(details, want) {
			f.Errorf("got %s, want %s", details, want)
		}
	})
}
