package main

import (
	"context"
	"os"

	"github.com/outrider-dev/outrider"
)

// insertScenario compares what the native table costs writers with what a hand-written one does.
var insertScenario = scenario{"inserts", "single-row inserts by 16 writers, no relay", needsPostgres,
	side{"outbox_events", inserts(nativePostgres)}, side{"table with a status column", inserts(statusPostgres)},
	[]figure{{perSecond, ratio, atLeast(0.95)}}}

// inserts measures the commits per second of writers that insert one event each, after a warm-up.
func inserts(open openSteadyTable) func(context.Context, *env) (sample, error) {
	return func(ctx context.Context, e *env) (sample, error) {
		table, err := open(ctx, e)
		if err != nil {
			return nil, err
		}
		defer table.close()
		insert := func(key string) error {
			_, err := table.db.ExecContext(ctx, table.insert, outrider.NewID(), key, steadyPayload)
			return err
		}
		const warmUpInserts = 10 // more than PostgreSQL needs to choose a generic plan
		if err := together(parallelWriters, func(int) (err error) {
			for i := 0; i < warmUpInserts && err == nil; i++ {
				err = insert("warm")
			}
			return err
		}); err != nil {
			return nil, err
		}
		var rate sample
		s, err := cpuMeter{os.Getpid(), table.server}.measure(func() (err error) {
			rate, err = commits(e, insert)
			return err
		})
		if err != nil {
			return nil, err
		}
		s[perSecond], s[peakMiB] = rate[perSecond], float64(peakMemory())/(1<<20)
		return s, nil
	}
}
