package ops

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// describeCoverage says where the events are that a replay's filter could match, but that the preview has not
// read. It follows what cleanup has recorded, because the configuration can have changed since.
func (s *selector) describeCoverage(ctx context.Context) error {
	if s.request.Verb != VerbReplay {
		return nil
	}
	ledger, err := readArchiveLedger(ctx, s.ops.db, s.ops.cfg.Table)
	if err != nil {
		return err
	}
	if ledger.access.Read {
		s.summary.UnrecordedArchives = ledger.unrecorded(s.summary.MatchingArchives)
	}
	ids, limited := s.soughtIDs()
	if len(s.request.Archives) > 0 || limited && len(ids) == 0 {
		return nil
	}
	now, err := s.ops.queries.databaseTime(ctx)
	if err != nil {
		return wrap("read the database's time", err)
	}
	mayBeListed := filter.MayHaveAny(ids)
	mayMatch := func(b filter.Bounds) bool { return s.filter.MayMatch(b, now) && mayBeListed(b) }
	if s.request.FromArchive {
		if s.summary.InTable, err = s.tableHasMatch(ctx, ids); err != nil {
			return err
		}
	}
	if !ledger.access.Read {
		return nil
	}
	return s.describeLedger(ctx, ledger, mayMatch)
}

func (l archiveLedger) unrecorded(names []string) []string {
	recorded := map[string]bool{}
	for _, r := range l.records {
		recorded[r.Name] = true
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return recorded[name] })
}

// soughtIDs returns at least the requested IDs that no event has matched. limited is false if the request names no IDs.
func (s *selector) soughtIDs() (ids []string, limited bool) {
	if len(s.unmatched) == store.MaxRows { // the list is truncated
		return s.request.IDs, true
	}
	if len(s.request.IDs) > 0 {
		return convertAll(s.unmatched, func(u UnmatchedID) string { return u.ID }), true
	}
	ids, _ = s.filter.IDs()
	limited = len(ids) > 0
	return slices.DeleteFunc(ids, func(id string) bool { return s.filterIDs[fold(id)] }), limited
}

func (s *selector) tableHasMatch(ctx context.Context, ids []string) (bool, error) {
	events := s.ops.queries.matches(ctx, s.filter, store.EntryOnly)
	if len(ids) > 0 {
		events = s.ops.queries.matchesIDs(ctx, s.filter, ids, store.EntryOnly)
	}
	for _, err := range events {
		return err == nil, wrap("search the table", err)
	}
	return false, nil
}

func (s *selector) describeLedger(ctx context.Context, ledger archiveLedger, mayMatch func(filter.Bounds) bool) error {
	bounds, err := s.ops.db.Archives.Bounds(ctx, s.ops.cfg.Table)
	if err != nil {
		return wrap("read the ranges of archives", err)
	}
	audited, err := auditedRemovals(ctx, s.ops.db, s.ops.cfg.Table, ledger.removals)
	if err != nil {
		return err
	}
	removals := slices.Concat(ledger.removals, audited, convertAll(s.expiredArchives, recordedBounds(bounds).removalOf))
	for _, r := range removals {
		if mayMatch(r.Bounds) {
			s.summary.addRemoval(r)
		}
	}
	if !s.request.FromArchive {
		s.summary.InArchives = slices.ContainsFunc(ledger.records, func(r opsdb.ArchiveRecord) bool { return mayMatch(recordedBounds(bounds).of(r)) })
	}
	return nil
}

func (s *selectionSummary) addRemoval(r opsdb.Removal) {
	newest := r.ArchivedAt // if the archive's events have no creation times
	if created := r.Bounds.Created.Max; created < math.MaxInt64 {
		newest = time.UnixMicro(created).UTC()
	}
	if newest.After(s.RemovedUntil) {
		s.RemovedUntil = newest
	}
	if before := r.ArchivedAt.Add(time.Microsecond); !r.ArchivedAt.IsZero() && before.After(s.ArchivesExpiredBefore) {
		s.ArchivesExpiredBefore = before
	}
}
