package ops

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// SourceCleanup is what a configuration says about the cleanup of a source.
type SourceCleanup struct {
	// Policies has each table of the source, by name. The policy is zero if the table is not cleaned.
	Policies map[string]Policy
	// OtherTables are cleaned by other sources in the same database.
	OtherTables []string
}

// cleanupScope has the tables that a pause or a resume covers unless the operator names one.
//
// They are the configured tables of the source, and Outrider's tables for tasks and the inbox if
// those exist, because a process with another configuration can clean them. Several sources can
// share a database, so the tables of the others are left out. Without a configuration, the sources
// cannot be told apart, and the scope is the whole database.
type cleanupScope struct {
	tables   []string // see rankOf
	absent   []string // those of tables that do not exist, but have a stored pause
	recorded map[string]opsdb.RecordedJob
}

func (r *Retention) cleanupScope(ctx context.Context) (s cleanupScope, _ error) {
	jobs, err := r.db.Jobs.Recorded(ctx)
	if err != nil {
		return s, cleanupError(r.cleaner(r.cfg.Table).explain(ctx, "list the cleanup jobs", err))
	}
	s.recorded = map[string]opsdb.RecordedJob{}
	for _, job := range jobs {
		s.recorded[job.Name] = job
	}
	optional := []string{"inbox_events", "outbox_tasks"}
	if c := r.cfg.Cleanup; c != nil {
		s.tables = slices.Collect(maps.Keys(c.Policies))
		optional = slices.DeleteFunc(optional, func(name string) bool { return slices.Contains(c.OtherTables, name) })
	} else {
		optional = append(optional, "outbox_events")
		s.tables = slices.DeleteFunc(slices.Collect(maps.Keys(s.recorded)), func(name string) bool { return slices.Contains(optional, name) })
	}
	if r.cfg.Store != nil || !slices.Contains(optional, r.cfg.Table) { // otherwise the name can be only the default
		s.tables = append(s.tables, r.cfg.Table)
	}
	for _, name := range optional {
		if err := s.addIfPresent(ctx, r.db.Jobs, name); err != nil {
			return s, wrap("find table "+name, err)
		}
	}
	s.tables = slices.Compact(slices.Sorted(slices.Values(s.tables)))
	slices.SortStableFunc(s.tables, func(a, b string) int { return cmp.Compare(r.rankOf(a, s), r.rankOf(b, s)) })
	return s, nil
}

// rankOf puts the tables that are cleaned before those that only a pause concerns. A configuration
// lists them in the order of its runs: events, tasks and the inbox.
func (r *Retention) rankOf(table string, s cleanupScope) int {
	order := []string{"outbox_tasks", "inbox_events"}
	switch _, recorded := s.recorded[table]; {
	case r.cfg.Cleanup == nil && recorded:
		return 0
	case r.cfg.Cleanup != nil && describePolicy(r.policyOf(table)) != nil:
		return slices.Index(order, table)
	}
	return len(order)
}

func (s *cleanupScope) addIfPresent(ctx context.Context, jobs opsdb.Jobs, name string) (err error) {
	exists := s.recorded[name].HasRun || slices.Contains(s.tables, name)
	if !exists {
		exists, err = jobs.HasTable(ctx, name)
	}
	if exists {
		s.tables = append(s.tables, name)
	} else if s.recorded[name].Paused {
		s.tables, s.absent = append(s.tables, name), append(s.absent, name)
	}
	return err
}

// hasTable refuses an unknown name, so that a misspelled pause does not appear to succeed.
func (s cleanupScope) hasTable(name string) bool {
	return slices.Contains(s.tables, name) && !slices.Contains(s.absent, name)
}

// hasJob also accepts any table with a stored pause, which could otherwise never be lifted.
func (s cleanupScope) hasJob(name string) bool { return s.hasTable(name) || s.recorded[name].Paused }

// selectJobs returns the named table, or else all of the scope. It returns at least one.
func (r *Retention) selectJobs(ctx context.Context, table string, accepts func(cleanupScope, string) bool) ([]string, error) {
	s, err := r.cleanupScope(ctx)
	if err != nil {
		return nil, err
	}
	all := slices.DeleteFunc(slices.Clone(s.tables), func(name string) bool { return !accepts(s, name) })
	hint := "use one of: " + strings.Join(slices.Sorted(slices.Values(all)), ", ")
	if len(all) == 0 {
		hint = "for an adopted table, pass the configuration file with -c"
	}
	switch {
	case table != "" && accepts(s, table):
		return []string{table}, nil
	case table != "":
		return nil, outrider.WithHint(errorf(ErrNotFound, "table %q has no cleanup job", table), hint)
	case len(all) == 0:
		return nil, outrider.WithHint(errorf(ErrNotFound, "the database has none of Outrider's tables, and no cleanup has run in it"), hint)
	}
	return all, nil
}

// policyOf returns nil if the policy of a table is unknown.
func (r *Retention) policyOf(table string) *Policy {
	if c := r.cfg.Cleanup; c != nil {
		if p, ok := c.Policies[table]; ok {
			return &p
		}
	}
	if table == r.cfg.Table {
		return r.cfg.Retention
	}
	return nil
}
