package rowstore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// A table that is partitioned by ranges of created_at loses its expired rows in batches, like any
// other. A partition is dropped only when it is empty: checking the state of all its rows under
// the exclusive lock would block the application for the length of a scan.

// partitioner is the catalog access and DDL of one database.
type partitioner interface {
	// layout returns nil unless the table is partitioned by range.
	layout(ctx context.Context) (*partitionLayout, error)
	create(ctx context.Context, l *partitionLayout, missing []partition) error
	// createSQL returns statements with which an operator can create some partitions.
	createSQL(ctx context.Context, l *partitionLayout, missing []partition) (string, error)
	// droppable reports, without an exclusive lock, whether drop can succeed.
	droppable(ctx context.Context, l *partitionLayout, p partition) (bool, error)
	// drop returns ErrSegmentChanged unless the partition is empty.
	drop(ctx context.Context, p partition, record store.TxFunc) error
}

func (s *Store) partitioner() partitioner {
	if s.kind == outrider.Postgres {
		return postgresPartitioner{s}
	}
	return mysqlPartitioner{s}
}

// partitionLayout returns nil for a table that is not partitioned by range.
func (s *Store) partitionLayout(ctx context.Context) (*partitionLayout, error) {
	if s.kind == outrider.SQLite {
		return nil, nil
	}
	l, err := s.partitioner().layout(ctx)
	if err != nil || !l.maintained() {
		return l, err
	}
	zones, err := s.readPartitionClock(ctx, l)
	if err != nil {
		return nil, err
	}
	l.inferInterval(zones)
	return l, nil
}

// readPartitionClock sets l.now, and returns the time zones that the bounds can be aligned to.
func (s *Store) readPartitionClock(ctx context.Context, l *partitionLayout) ([]string, error) {
	e := s.events
	zones := []string{e.Zone, l.sessionZone, "UTC"}
	if e.columns[e.CreatedAt].class == naives { // calculate in wall clock time
		zones = []string{"UTC"}
	}
	var micros int64
	if err := s.row(ctx, []any{&micros}, `select `+s.partitionNow()); err != nil {
		return nil, err
	}
	l.now = time.UnixMicro(micros)
	return zones, nil
}

// Trim implements store.Trimmer. There is no journal, so it only creates the partitions that a
// table partitioned by ranges of Table.CreatedAt lacks. It logs why it leaves a table unchanged.
func (s *Store) Trim(ctx context.Context, _ time.Duration, _ int) (int64, error) {
	l, err := s.partitionLayout(ctx)
	switch {
	case err != nil || l == nil:
	case l.unmaintained == managedByPartman:
	case !l.maintained():
		s.cfg.Logger.Warn("partitions are not created or dropped automatically", "table", s.events.Name, "reason", l.unmaintained)
	default:
		if missing := l.missing(); len(missing) > 0 {
			err = s.partitioner().create(ctx, l, missing)
		}
	}
	return 0, s.retentionError("create partitions", err)
}

func (s *Store) expiredPartitions(ctx context.Context, params store.SegmentParams) (segments []store.Segment, err error) {
	l, err := s.partitionLayout(ctx)
	if err != nil || params.Payloads {
		return nil, err
	}
	for _, p := range l.expired(params.Periods) {
		ok, err := s.partitioner().droppable(ctx, l, p)
		if err != nil {
			return nil, fmt.Errorf("partition %s: %w", p.name, err)
		}
		if ok {
			segments = append(segments, store.Segment{Partition: p.name, Periods: params.Periods, Token: p.to.Format(time.RFC3339)})
		}
	}
	return segments, nil
}

func (s *Store) dropPartition(ctx context.Context, segment store.Segment, record store.TxFunc) error {
	l, err := s.partitionLayout(ctx)
	if err != nil {
		return err
	}
	expired := l.expired(segment.Periods)
	i := slices.IndexFunc(expired, func(p partition) bool {
		return p.name == segment.Partition && p.to.Format(time.RFC3339) == segment.Token
	})
	if i < 0 {
		return store.ErrSegmentChanged
	}
	if ok, err := s.partitioner().droppable(ctx, l, expired[i]); err != nil {
		return err
	} else if !ok {
		return store.ErrSegmentChanged
	}
	return s.partitioner().drop(ctx, expired[i], record)
}
