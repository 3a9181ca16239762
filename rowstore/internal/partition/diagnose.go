package partition

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// Warnings reports that inserts fail, or soon will, for lack of partitions.
func (m *Manager) Warnings(ctx context.Context) (warnings []string) {
	if m.o.Builtin {
		return nil
	}
	l, err := m.layout(ctx)
	var findings []store.Finding
	if err == nil && l != nil {
		findings, err = m.diagnoseHeadroom(ctx, l)
	}
	if err != nil {
		return []string{"table " + m.o.Name + ": cannot check the partitions: " + m.o.DB.Explain(err).Error()}
	}
	for _, f := range findings {
		warnings = append(warnings, "table "+m.o.Name+": "+f.Message+"; "+f.Fix)
	}
	return warnings
}

// Diagnose reports partitions that nothing maintains, and partitions that end soon.
func (m *Manager) Diagnose(ctx context.Context) (findings []store.Finding, err error) {
	l, err := m.layout(ctx)
	if err != nil || l == nil {
		return nil, err
	}
	if !l.maintained() && l.unmaintained != managedByPartman {
		findings = append(findings, store.Finding{Code: "partitions-unmanaged", Message: "cleanup does not create or drop partitions: " + l.unmaintained,
			Fix: "correct the cause, or maintain the partitions with another tool; see docs/guides/cleanup.md"})
	}
	headroom, err := m.diagnoseHeadroom(ctx, l)
	return append(findings, headroom...), err
}

func (m *Manager) diagnoseHeadroom(ctx context.Context, l *layout) ([]store.Finding, error) {
	if !l.hasRanges() {
		return nil, nil
	}
	zones, err := m.readClock(ctx, l)
	if err != nil {
		return nil, err
	}
	findings := l.headroomFindings()
	if len(findings) > 0 {
		findings[0].Fix, err = m.fix(ctx, l, zones)
	}
	return findings, err
}

// headroomFindings expects partitions for the next day, or for one more if they are shorter.
func (l *layout) headroomFindings() []store.Finding {
	switch end, wanted := l.coveredUntil(l.now); {
	case end.Equal(l.now) && l.catchAll == "":
		return []store.Finding{{Code: "partition-missing", Message: "no partition covers the current time, so inserts fail"}}
	case end.Equal(l.now):
		return []store.Finding{{Code: "partitions-low", Message: "no range covers the current time, so new rows go to partition " + l.catchAll}}
	case end.Sub(l.now) < wanted:
		return []store.Finding{{Code: "partitions-low", Message: "the partitions end in " + end.Sub(l.now).Round(time.Minute).String()}}
	}
	return nil
}

// fix returns the statements that add the next partitions. They delete nothing, unlike a cleanup
// run, which also creates partitions.
func (m *Manager) fix(ctx context.Context, l *layout, zones []string) (string, error) {
	if l.unmaintained == managedByPartman {
		return "run pg_partman's run_maintenance(); it also drops old partitions if part_config sets a retention", nil
	}
	next := l.nextPartitions(zones, m.o.Kind() == outrider.Postgres && l.catchAll != "")
	if len(next) == 0 {
		return "create the next partitions, or run the tool that maintains them", nil
	}
	statements, err := m.ddl.createSQL(ctx, l, next)
	caveat := ""
	if m.o.Kind() == outrider.MySQL && l.catchAll != "" {
		caveat = ", but blocks writers while it copies partition " + l.catchAll
	}
	return "this deletes nothing" + caveat + "; as the table's owner, run: " + statements, err
}

// nextPartitions returns up to two missing partitions that end in the future. If their interval is
// unknown, it returns one of about 30 days. onlyFuture omits a range that has begun, because
// PostgreSQL refuses it if the default partition has rows for it.
func (l layout) nextPartitions(zones []string, onlyFuture bool) []partition {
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
