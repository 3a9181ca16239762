// Package partition creates, drops and inspects the partitions of a table that is partitioned by
// ranges of created_at. manager.go decides what to change, from the calendar in layout.go;
// postgres.go and mysql.go run the DDL.
//
// Such a table loses its expired rows in batches, like any other. A partition is dropped only when
// it is empty, because checking the state of all its rows under the exclusive lock would block the
// application for the length of a scan.
package partition

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// partitioner is the catalog access and DDL of one database.
type partitioner interface {
	// readLayout returns nil unless the table is partitioned by range.
	readLayout(ctx context.Context) (*layout, error)
	create(ctx context.Context, l *layout, missing []partition) error
	// createSQL returns statements with which an operator can create some partitions.
	createSQL(ctx context.Context, l *layout, missing []partition) (string, error)
	// droppable reports, without an exclusive lock, whether drop can succeed.
	droppable(ctx context.Context, l *layout, p partition) (bool, error)
	// drop returns ErrSegmentChanged unless the partition is empty.
	drop(ctx context.Context, p partition, record store.TxFunc) error
	// size returns the catalog's estimates.
	size(ctx context.Context, p partition) (rows, bytes int64, err error)
}

// Manager maintains the partitions of one table. It does nothing for a table that has none.
type Manager struct {
	o   *state.Outbox
	ddl partitioner // nil on SQLite
}

// New returns the Manager of a table.
func New(o *state.Outbox) *Manager {
	m := &Manager{o: o}
	switch o.Kind() {
	case outrider.Postgres:
		m.ddl = postgres{o}
	case outrider.MySQL:
		m.ddl = mysql{o}
	}
	return m
}

// readSorted returns the partitions in order, or nil if the table is not partitioned by range.
func (m *Manager) readSorted(ctx context.Context) (*layout, error) {
	if m.ddl == nil {
		return nil, nil
	}
	l, err := m.ddl.readLayout(ctx)
	if err != nil || l == nil {
		return nil, err
	}
	l.sort()
	return l, nil
}

// layout is readSorted with the current time and the interval, if the partitions are maintained.
func (m *Manager) layout(ctx context.Context) (*layout, error) {
	l, err := m.readSorted(ctx)
	if err != nil || !l.maintained() {
		return l, err
	}
	zones, err := m.readClock(ctx, l)
	if err != nil {
		return nil, err
	}
	l.inferInterval(zones)
	return l, nil
}

// wallClock reports whether the bounds are wall clock times, because created_at has no time zone.
func (m *Manager) wallClock() bool { return m.o.Columns[m.o.CreatedAt].Class == sqldb.LocalTime }

// now is the expression for the current time in microseconds, comparable with the bounds.
func (m *Manager) now() string {
	if o := m.o; o.Times.IsLocal(o.CreatedAt) {
		return o.Times.WallMicros(o.CreatedAt, o.Times.NowPlus(o.CreatedAt, `0`))
	}
	return m.o.Now()
}

// readClock sets l.now, and returns the time zones that the bounds can be aligned to.
func (m *Manager) readClock(ctx context.Context, l *layout) ([]string, error) {
	var micros int64
	if err := m.o.DB.Row(ctx, []any{&micros}, `select `+m.now()); err != nil {
		return nil, err
	}
	if l.now = time.UnixMicro(micros); m.wallClock() {
		return []string{"UTC"}, nil
	}
	return []string{m.o.Zone, l.sessionZone, "UTC"}, nil
}

// Maintained reports whether the table has partitions that the Manager creates and drops.
func (m *Manager) Maintained(ctx context.Context) (bool, error) {
	l, err := m.layout(ctx)
	return l.maintained(), err
}

// Trim creates the partitions that the table lacks, or logs why it leaves them unchanged.
func (m *Manager) Trim(ctx context.Context) error {
	l, err := m.layout(ctx)
	switch {
	case err != nil || l == nil || l.unmaintained == managedByPartman:
	case !l.maintained():
		m.o.Log.Warn("partitions are not created or dropped automatically", "table", m.o.Name, "reason", l.unmaintained)
	default:
		if missing := l.missing(); len(missing) > 0 {
			return m.ddl.create(ctx, l, missing)
		}
	}
	return err
}

// expired returns the partitions whose range ended before the period of published events, and at
// least an hour ago: an open transaction can still insert rows with the time of its start.
func (m *Manager) expired(ctx context.Context, l *layout, periods store.Periods) ([]partition, error) {
	if !l.maintained() || periods.Published <= 0 {
		return nil, nil
	}
	o, period := m.o, max(periods.Published, time.Hour)
	if !o.Times.HasClockChanges(o.CreatedAt) {
		return l.endedBy(l.now.Add(-period)), nil
	}
	var cutoff int64
	if err := o.DB.Row(ctx, []any{&cutoff}, `select `+o.Times.WallMicros(o.CreatedAt, o.Times.FromNow(o.CreatedAt, -period))); err != nil {
		return nil, err
	}
	return l.endedBy(time.UnixMicro(cutoff)), nil
}

// Expired returns a segment for each expired partition that can be dropped.
func (m *Manager) Expired(ctx context.Context, params store.SegmentParams) (segments []store.Segment, err error) {
	l, err := m.layout(ctx)
	if err != nil || params.Payloads {
		return nil, err
	}
	expired, err := m.expired(ctx, l, params.Periods)
	if err != nil {
		return nil, err
	}
	for _, p := range expired {
		ok, err := m.ddl.droppable(ctx, l, p)
		if err != nil {
			return nil, fmt.Errorf("partition %s: %w", p.name, err)
		}
		if ok {
			segments = append(segments, store.Segment{Partition: p.name, Periods: params.Periods, Token: p.to.Format(time.RFC3339)})
		}
	}
	return segments, nil
}

// Drop drops a partition that Expired returned, and calls record. It returns
// store.ErrSegmentChanged if the partition can no longer be dropped.
func (m *Manager) Drop(ctx context.Context, segment store.Segment, record store.TxFunc) error {
	l, err := m.layout(ctx)
	if err != nil {
		return err
	}
	expired, err := m.expired(ctx, l, segment.Periods)
	if err != nil {
		return err
	}
	for _, p := range expired {
		if p.name != segment.Partition || p.to.Format(time.RFC3339) != segment.Token {
			continue
		}
		if ok, err := m.ddl.droppable(ctx, l, p); err != nil || !ok {
			return cmp.Or(err, store.ErrSegmentChanged)
		}
		return m.ddl.drop(ctx, p, record)
	}
	return store.ErrSegmentChanged
}

// Recreate creates the dropped partitions that archived events belong in. MySQL needs none,
// because its partitions have no lower bound.
func (m *Manager) Recreate(ctx context.Context, archived []store.Retained) error {
	if m.o.Kind() != outrider.Postgres {
		return nil
	}
	l, err := m.layout(ctx)
	if err != nil || !l.maintained() || l.catchAll != "" {
		return err
	}
	var missing []partition
	for i := range archived {
		at, ok := m.partitionKey(&archived[i])
		covers := func(p partition) bool { return p.contains(at) }
		if ok && !slices.ContainsFunc(l.partitions, covers) && !slices.ContainsFunc(missing, covers) {
			missing = append(missing, l.partitionAt(at))
		}
	}
	return m.ddl.create(ctx, l, missing)
}

// partitionKey returns an event's creation time, comparable with the bounds.
func (m *Manager) partitionKey(event *store.Retained) (time.Time, bool) {
	if text := event.Columns[m.o.CreatedAt]; text != nil && m.wallClock() {
		return columnBounds(m.o.Mapping).parse(strings.Replace(*text, "T", " ", 1))
	}
	return event.Record.CreatedAt, !event.Record.CreatedAt.IsZero()
}

// End returns the time from which new rows need a partition that does not exist, regardless of who
// creates the partitions. A DEFAULT or MAXVALUE partition does not count. The time is zero unless
// the table is partitioned by ranges of created_at.
func (m *Manager) End(ctx context.Context) (time.Time, error) {
	l, err := m.readSorted(ctx)
	if err != nil || !l.hasRanges() {
		return time.Time{}, err
	}
	var now, boundNow int64
	if err := m.o.DB.Row(ctx, []any{&now, &boundNow}, `select `+m.o.Now()+`, `+m.now()); err != nil {
		return time.Time{}, err
	}
	end, _ := l.coveredUntil(time.UnixMicro(boundNow))
	zoneOffset := (time.Duration(boundNow-now) * time.Microsecond).Round(time.Minute)
	return end.Add(-zoneOffset).UTC(), nil
}

// List returns the partitions in order, even if another tool maintains them.
func (m *Manager) List(ctx context.Context) (list []store.Partition, err error) {
	l, err := m.layout(ctx)
	if err != nil || l == nil {
		return nil, m.o.DB.Explain(err)
	}
	for _, p := range l.partitions {
		out := store.Partition{Name: p.name, From: describeBound(p.from), To: describeBound(p.to)}
		if out.Rows, out.Bytes, err = m.ddl.size(ctx, p); err != nil {
			return nil, m.o.DB.Explain(err)
		}
		list = append(list, out)
	}
	if l.catchAll != "" {
		list = append(list, store.Partition{Name: l.catchAll})
	}
	return list, nil
}
