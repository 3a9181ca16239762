package tasks

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/task"
)

// BenchmarkPairs measures at the handlers how two limits hold together, with three instances and a standing backlog.
func BenchmarkPairs(b *testing.B) {
	for _, dialect := range []outrider.Dialect{outrider.Postgres, outrider.MySQL} {
		slots := backlog{dialect: dialect, instances: 3, worker: service.Worker{SharedConcurrency: 4}, slowRate: 4, slowTime: 50 * time.Millisecond}
		b.Run(fmt.Sprint("SharedSlots/EqualPriorities/", dialect), slots.benchmarkSharedSlots)
		slots.slowPriority = 1
		b.Run(fmt.Sprint("SharedSlots/Priority/", dialect), slots.benchmarkSharedSlots)

		groups := backlog{dialect: dialect, instances: 3, worker: service.Worker{Rate: 50.0 / 60}, groups: 2, job: task.Type{GroupRate: 1}, seconds: 25}
		b.Run(fmt.Sprint("GroupGap/", dialect), groups.benchmarkGroupGap)
	}
}

// benchmarkSharedSlots reports how much of its rate the slow type reaches, and how much of the remaining shared slots the other
// type's handlers use. The slow type needs its rate times the duration of its handler plus a tenth of a second.
func (c backlog) benchmarkSharedSlots(b *testing.B) {
	d := c.newDatabase(b)
	remaining := float64(c.worker.SharedConcurrency) - c.slowRate*(c.slowTime+100*time.Millisecond).Seconds()
	var slowShares, otherShares []float64
	for b.Loop() {
		_, measured := c.run(d)
		slow := c.perSecond(measured.where(func(s start) bool { return s.slow }))
		slowShares = append(slowShares, slow/c.slowRate)
		otherShares = append(otherShares, (c.perSecond(measured)-slow)*backlogHandlerTime.Seconds()/remaining)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(slowShares), "rate-share")
	b.ReportMetric(median(otherShares), "other-share")
	b.ReportMetric(d.roundTrip(), "rtt-ms")
}

// benchmarkGroupGap reports the shortest time between two starts of one group, and how much of their rates the groups reach.
func (c backlog) benchmarkGroupGap(b *testing.B) {
	d := c.newDatabase(b)
	var gaps, shares []float64
	for b.Loop() {
		all, measured := c.run(d)
		shares = append(shares, c.perSecond(measured)/(float64(c.groups)*c.job.GroupRate))
		last := map[string]time.Time{}
		for _, s := range all {
			if at, ok := last[s.group]; ok {
				gaps = append(gaps, s.at.Sub(at).Seconds())
			}
			last[s.group] = s.at
		}
	}
	if len(gaps) == 0 {
		b.Fatal("no group has started twice")
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(slices.Min(gaps), "shortest-gap-s")
	b.ReportMetric(median(shares), "share")
	b.ReportMetric(d.roundTrip(), "rtt-ms")
}
