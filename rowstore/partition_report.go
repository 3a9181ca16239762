package rowstore

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/dbcheck"
	"github.com/outrider-dev/outrider/store"
)

var _ store.PartitionLister = (*Store)(nil)

// observedLayout is partitionLayout with the partitions sorted, even if another tool maintains them.
func (s *Store) observedLayout(ctx context.Context) (*partitionLayout, error) {
	l, err := s.partitionLayout(ctx)
	if err != nil || l == nil {
		return nil, err
	}
	slices.SortFunc(l.partitions, func(a, b partition) int { return a.from.Compare(b.from) })
	return l, nil
}

// ListPartitions implements store.PartitionLister for ranges of Table.CreatedAt.
func (s *Store) ListPartitions(ctx context.Context) (list []store.Partition, err error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	l, err := s.observedLayout(ctx)
	if err != nil || l == nil {
		return nil, s.explain(err)
	}
	schema, table := CutName(s.events.Name)
	for _, p := range l.partitions {
		out := store.Partition{Name: p.name, From: describeBound(p.from), To: describeBound(p.to)}
		query, args := dbcheck.PostgresSize(`?`), []any{p.quoted}
		if s.kind == outrider.MySQL {
			query, args = `select coalesce(max(table_rows), 0), coalesce(max(data_length + index_length), 0) from information_schema.partitions
				where table_schema = coalesce(nullif(?, ''), database()) and table_name = ? and partition_name = ?`, []any{schema, table, p.name}
		}
		if err := s.row(ctx, []any{&out.Rows, &out.Bytes}, query, args...); err != nil {
			return nil, s.explain(err)
		}
		list = append(list, out)
	}
	if l.catchAll != "" {
		list = append(list, store.Partition{Name: l.catchAll})
	}
	return list, nil
}

func describeBound(t time.Time) string {
	if t.Equal(minBound) || t.Equal(maxBound) {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

func (s *Store) diagnosePartitions(ctx context.Context) (findings []store.Finding, err error) {
	l, err := s.observedLayout(ctx)
	if err != nil || l == nil {
		return nil, err
	}
	if !l.maintained() && l.unmaintained != managedByPartman {
		findings = append(findings, store.Finding{Code: "partitions-unmanaged", Message: "cleanup does not create or drop partitions: " + l.unmaintained,
			Fix: "correct the cause, or maintain the partitions with another tool; see docs/guides/cleanup.md"})
	}
	headroom, err := s.diagnoseHeadroom(ctx, l)
	return append(findings, headroom...), err
}

func (s *Store) diagnoseHeadroom(ctx context.Context, l *partitionLayout) ([]store.Finding, error) {
	if len(l.partitions) == 0 || l.unmaintained == nestedPartitions {
		return nil, nil
	}
	zones, err := s.readPartitionClock(ctx, l)
	if err != nil {
		return nil, err
	}
	findings := l.headroomFindings()
	if len(findings) > 0 {
		findings[0].Fix, err = s.partitionFix(ctx, l, zones)
	}
	return findings, err
}

// headroomFindings expects partitions for the next day, or for one more if they are shorter.
func (l *partitionLayout) headroomFindings() []store.Finding {
	end, wanted := l.now, 24*time.Hour
	for _, p := range l.partitions {
		if !p.from.After(end) && p.to.After(end) {
			end, wanted = p.to, min(wanted, p.to.Sub(p.from))
		}
	}
	switch {
	case end.Equal(l.now) && l.catchAll == "":
		return []store.Finding{{Code: "partition-missing", Message: "no partition covers the current time, so inserts fail"}}
	case end.Equal(l.now):
		return []store.Finding{{Code: "partitions-low", Message: "no range covers the current time, so new rows go to partition " + l.catchAll}}
	case end.Sub(l.now) < wanted:
		return []store.Finding{{Code: "partitions-low", Message: "the partitions end in " + end.Sub(l.now).Round(time.Minute).String()}}
	}
	return nil
}
