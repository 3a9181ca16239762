package rowstore

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// partitionFix returns the statements that add the next partitions. They delete nothing, unlike a
// cleanup run, which also creates partitions.
func (s *Store) partitionFix(ctx context.Context, l *partitionLayout, zones []string) (string, error) {
	if l.unmaintained == managedByPartman {
		return "run pg_partman's run_maintenance(); it also drops old partitions if part_config sets a retention", nil
	}
	next := l.nextPartitions(zones, s.kind == outrider.Postgres && l.catchAll != "")
	if len(next) == 0 {
		return "create the next partitions, or run the tool that maintains them", nil
	}
	statements, err := s.partitioner().createSQL(ctx, l, next)
	caveat := ""
	if s.kind == outrider.MySQL && l.catchAll != "" {
		caveat = ", but blocks writers while it copies partition " + l.catchAll
	}
	return "this deletes nothing" + caveat + "; as the table's owner, run: " + statements, err
}

// nextPartitions returns up to two missing partitions that end in the future. If their interval is
// unknown, it returns one of about 30 days. onlyFuture omits a range that has begun, because
// PostgreSQL refuses it if the default partition has rows for it.
func (l partitionLayout) nextPartitions(zones []string, onlyFuture bool) []partition {
	const day = 24 * time.Hour
	l.unmaintained = ""
	l.inferInterval(zones)
	if l.maintained() {
		next := slices.DeleteFunc(l.missing(), func(p partition) bool { return !p.to.After(l.now) || onlyFuture && !p.from.After(l.now) })
		return next[:min(len(next), 2)]
	}
	from := l.now.UTC().Truncate(day)
	if onlyFuture {
		from = from.Add(day)
	}
	to := from.Add(30 * day)
	for _, p := range l.partitions {
		if !p.from.After(from) || !p.from.After(l.now) {
			from = slices.MaxFunc([]time.Time{from, p.to}, time.Time.Compare)
		} else if p.from.Before(to) {
			to = p.from
		}
	}
	if !from.Before(to) {
		return nil
	}
	return []partition{{name: "p" + from.Format("20060102"), from: from, to: to}}
}

// partitionWarnings reports in Status that inserts fail or soon will.
func (s *Store) partitionWarnings(ctx context.Context) []string {
	if s.builtin() {
		return nil
	}
	l, err := s.observedLayout(ctx)
	var findings []store.Finding
	if err == nil && l != nil {
		findings, err = s.diagnoseHeadroom(ctx, l)
	}
	if err != nil {
		return []string{"table " + s.events.Name + ": cannot check the partitions: " + s.explain(err).Error()}
	}
	var warnings []string
	for _, f := range findings {
		warnings = append(warnings, "table "+s.events.Name+": "+f.Message+"; "+f.Fix)
	}
	return warnings
}
