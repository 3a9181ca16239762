package rowstore

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
)

// PartitionsEnd returns the time from which new rows need a partition that does not exist,
// regardless of who creates the partitions. A DEFAULT or MAXVALUE partition does not count. The
// time is zero unless the table is partitioned by ranges of Table.CreatedAt.
func (s *Store) PartitionsEnd(ctx context.Context) (time.Time, error) {
	if s.kind == outrider.SQLite {
		return time.Time{}, nil
	}
	l, err := s.partitioner().layout(ctx)
	if err != nil || l == nil || len(l.partitions) == 0 || l.unmaintained == nestedPartitions {
		return time.Time{}, err
	}
	var now, boundNow int64
	if err := s.row(ctx, []any{&now, &boundNow}, `select `+s.now+`, `+s.partitionNow()); err != nil {
		return time.Time{}, err
	}
	slices.SortFunc(l.partitions, func(a, b partition) int { return a.from.Compare(b.from) })
	end := time.UnixMicro(boundNow)
	for _, p := range l.partitions {
		if !p.from.After(end) && p.to.After(end) {
			end = p.to
		}
	}
	zoneOffset := (time.Duration(boundNow-now) * time.Microsecond).Round(time.Minute)
	return end.Add(-zoneOffset).UTC(), nil
}

// partitionNow is SQL for the current time in microseconds, comparable with partition bounds.
// It is wall clock time if the column has no time zone.
func (s *Store) partitionNow() string {
	e := s.events
	c := e.columns[e.CreatedAt]
	if c.class != naives {
		return s.now
	}
	utc := *e
	utc.zone = zone{utc: true, name: e.text("UTC")}
	return utc.microsOf(c, e.at(c.Name, `0`))
}
