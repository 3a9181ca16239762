package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

type archivedEvents = func(yield func(store.Retained) error) error

// archiveSearcher is what package archive adds to Archive and ArchiveReader.
type archiveSearcher interface {
	List(ctx context.Context) ([]string, error)
	Bounds(ctx context.Context, name string) (filter.Bounds, error)
	Search(ctx context.Context, names []string, mayMatch func(filter.Bounds) bool, match func(store.Retained) bool, progress func(done int)) ([]string, archivedEvents, error)
}

// SearchProgress counts the archives of a running preview.
type SearchProgress struct {
	Searched int `json:"searched"`
	// Archives is the number that may have a match, or 0 if no search is running.
	Archives int `json:"archives"`
}

type runningSearch struct {
	searched atomic.Int64
	archives int
}

// SearchProgress describes the actor's latest search of archives, while Preview runs it in this process.
func (o *Operations) SearchProgress(_ context.Context, actor Actor) (SearchProgress, error) {
	value, _ := o.searches.Load(actor.Name)
	if s, ok := value.(*runningSearch); ok {
		return SearchProgress{Searched: int(s.searched.Load()), Archives: s.archives}, nil
	}
	return SearchProgress{}, nil
}

// searchArchives returns at least the events that match accepts.
func (s *selector) searchArchives(ctx context.Context, now time.Time, match func(store.Retained) bool) (archivedEvents, error) {
	mayBeListed := filter.MayHaveAny(s.request.IDs)
	mayMatch := func(b filter.Bounds) bool { return s.filter.MayMatch(b, now) && mayBeListed(b) }
	names, err := s.candidateArchives(ctx, mayMatch)
	if err != nil {
		return nil, err
	}
	searcher, ok := s.ops.cfg.Archive.(archiveSearcher)
	if !ok {
		period := s.filter.Params(now)
		return func(yield func(store.Retained) error) error {
			return s.ops.cfg.Archive.ReadEvents(ctx, s.request.Archives, period.Since, period.Until, yield)
		}, nil
	}
	s.search.archives = len(names)
	s.ops.searches.Store(s.actor, &s.search)
	defer s.ops.searches.CompareAndDelete(s.actor, &s.search)
	matched, events, err := searcher.Search(ctx, names, mayMatch, match, func(done int) { s.search.searched.Store(int64(done)) })
	s.summary.MatchingArchives = matched
	return events, err
}

// candidateArchives returns the archives to search, and reports the absent ones that could match.
func (s *selector) candidateArchives(ctx context.Context, mayMatch func(filter.Bounds) bool) (names []string, _ error) {
	cfg := s.ops.cfg
	if len(s.request.Archives) > 0 {
		return s.request.Archives, nil
	}
	excluded, err := archivesOutside(ctx, s.ops.db, cfg.Table, mayMatch)
	if err != nil {
		return nil, err
	}
	if searcher, ok := cfg.Archive.(archiveSearcher); ok && cfg.ArchiveCatalog == nil {
		names, err = searcher.List(ctx)
		return slices.DeleteFunc(names, func(name string) bool { return excluded[name] }), err
	}
	inventory, err := archiveInventory(ctx, cfg, s.ops.db)
	for _, a := range inventory.Archives {
		switch {
		case excluded[a.Name]:
		case a.Record == ArchiveExpired:
			s.expiredArchives = append(s.expiredArchives, a.record())
		case a.Record == ArchiveMissing:
			s.summary.ineligible.addCount("its archive is missing, so the filter could not be applied", a.Events)
		default:
			names = append(names, a.Name)
		}
	}
	return names, err
}

// explainTimeout replaces the error of a search that has exceeded its caller's time limit.
func (s *selector) explainTimeout(ctx context.Context, err error) error {
	if err == nil || !s.request.FromArchive || !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return err
	}
	return outrider.WithHint(fmt.Errorf("the preview reached its time limit after searching %d of %d archives: %w", s.search.searched.Load(), s.search.archives, ctx.Err()),
		"add a period (--where created:SINCE..UNTIL), or run the command with --config instead of --server, which removes the limit")
}
