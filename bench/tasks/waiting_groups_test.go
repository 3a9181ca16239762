package tasks

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// BenchmarkWaitingGroups measures how long the task of a new group waits while 5,000 others wait for their rate.
func BenchmarkWaitingGroups(b *testing.B) {
	const groups, arrivals = 5000, 10
	for _, dialect := range []outrider.Dialect{outrider.Postgres, outrider.MySQL} {
		b.Run(fmt.Sprint(dialect), func(b *testing.B) {
			d := newDatabase(b, dialect)
			d.exec(fmt.Sprintf(`insert into outbox_tasks (task_type, group_key) select 'job', concat('', mod(row_number() over (), %d)) from %s`, groups, d.series(4*groups)))
			d.analyze("outbox_tasks")
			var started atomic.Int64
			count := func(context.Context, *store.Task) error { started.Add(1); return nil }
			defer d.runService(service.Config{Tasks: map[string]task.Type{"job": {Do: count, GroupRate: 1.0 / 3600}}})()
			testkit.Until(d, "a start in each group", func() bool { return started.Load() >= groups })
			var waits []float64
			for b.Loop() {
				for range arrivals {
					began := time.Now()
					d.exec(fmt.Sprintf(`insert into outbox_tasks (task_type, group_key) values ('job', '%d-new')`, len(waits)*1373%groups))
					testkit.Until(d, "the new group's start", func() bool { return started.Load() > int64(groups+len(waits)) })
					waits = append(waits, time.Since(began).Seconds())
				}
			}
			if extra := started.Load() - int64(groups+len(waits)); extra > 0 {
				b.Errorf("%d tasks have exceeded the rate", extra)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(waits), "median-s")
			b.ReportMetric(slices.Max(waits), "longest-s")
		})
	}
}
