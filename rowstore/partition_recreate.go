package rowstore

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// recreatePartitions creates the dropped partitions that archived events belong in.
// MySQL needs none, because its partitions have no lower bound.
func (s *Store) recreatePartitions(ctx context.Context, archived []store.Retained) error {
	if s.kind != outrider.Postgres {
		return nil
	}
	l, err := s.partitionLayout(ctx)
	if err != nil || !l.maintained() || l.catchAll != "" {
		return err
	}
	var missing []partition
	for i := range archived {
		at, ok := s.events.partitionKey(&archived[i])
		covers := func(p partition) bool { return !at.Before(p.from) && at.Before(p.to) }
		if ok && !slices.ContainsFunc(l.partitions, covers) && !slices.ContainsFunc(missing, covers) {
			missing = append(missing, l.partitionAt(at))
		}
	}
	return s.partitioner().create(ctx, l, missing)
}

// partitionKey returns an event's creation time in the terms of partition bounds, which are
// wall clock times if the column has no time zone.
func (e *events) partitionKey(event *store.Retained) (time.Time, bool) {
	if text := event.Columns[e.CreatedAt]; text != nil && e.columns[e.CreatedAt].class == naives {
		return e.columnBounds().parse(strings.Replace(*text, "T", " ", 1))
	}
	return event.Record.CreatedAt, !event.Record.CreatedAt.IsZero()
}

// partitionAt returns the interval that contains a time.
func (l *partitionLayout) partitionAt(at time.Time) partition {
	from := l.origin
	for from.After(at) {
		from = l.interval.add(from, -1)
	}
	for !l.interval.add(from, 1).After(at) {
		from = l.interval.add(from, 1)
	}
	return partition{name: "p" + from.Format(l.interval.suffix), from: from, to: l.interval.add(from, 1)}
}
