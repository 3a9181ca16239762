package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/archive/internal/record"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/internal/opskit/readahead"
	"github.com/outrider-dev/outrider/store"
)

// Bounds enclose the events of an archive. The fields Created (microseconds since 1970), Rows and IDs
// each have an inclusive Min and Max. An unknown range includes every int64.
type Bounds = filter.Bounds

// Bounds reads the bounds of an archive from its manifest.
func (a *Archive) Bounds(ctx context.Context, name string) (Bounds, error) {
	m, err := a.Manifest(ctx, name)
	return m.bounds(), err
}

func (s Summary) bounds() Bounds {
	return Bounds{
		Created: filter.TimeSpan(s.Created.Min, s.Created.Max),
		Rows:    filter.RowSpan(s.Rows.Min, s.Rows.Max), IDs: filter.IDSpan(s.IDs.Min, s.IDs.Max),
	}
}

// Search verifies those of the named archives that mayMatch accepts, and returns the names of those
// with an event that match accepts, oldest first. progress receives the number of finished names.
// No callback is called concurrently. Without names, nothing is searched.
//
// events yields the matching events that Restore would yield for all the names. It reads only
// the archives that have a match, or may have a newer copy of one, and can be called repeatedly.
func (a *Archive) Search(ctx context.Context, names []string, mayMatch func(Bounds) bool, match func(store.Retained) bool, progress func(done int),
) (matched []string, events Events, err error) {
	s, done := search{match: match}, 0
	for chunk := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(names))), a.parallelReads()) {
		manifests, errs := readahead.All(chunk, func(name string) (Manifest, error) { return a.Manifest(ctx, name) })
		if err := cmp.Or(errs...); err != nil {
			return nil, nil, withSelectionHint(err, Range{})
		}
		manifests = slices.DeleteFunc(manifests, func(m Manifest) bool { return !mayMatch(m.bounds()) })
		done += len(chunk) - len(manifests)
		progress(done)
		for _, d := range a.downloads(ctx, manifests) {
			if err := s.examine(ctx, d); err != nil {
				return nil, nil, withSelectionHint(fmt.Errorf("verify archive %s: %w", d.Name, err), d.Created)
			}
			done++
			progress(done)
		}
	}
	slices.Reverse(s.needed)
	return s.matched, func(yield func(store.Retained) error) error {
		_, err := a.readDistinct(ctx, a.downloads(ctx, s.needed), s.needed, func(e store.Retained) error {
			if !match(e) {
				return nil
			}
			return yield(e)
		})
		return err
	}, nil
}

// search examines archives oldest first, so that it notices a newer copy that no longer matches.
type search struct {
	match   func(store.Retained) bool
	matched []string
	matches []Manifest // for each of matched, only the ranges of its matching events
	needed  []Manifest
}

func (s *search) examine(ctx context.Context, d download) error {
	if d.err != nil {
		return d.err
	}
	var found Manifest
	mayBeCopy, hasCopy := copyTest(d.Manifest, s.matches), false
	err := d.from.read(ctx, d.Manifest, func(e store.Retained) error {
		if s.match(e) {
			found.Events++
			found.Rows.add(record.Escape(e.Record.Row))
			found.Created.add(record.FormatTime(e.Record.CreatedAt))
		} else if !hasCopy {
			hasCopy = mayBeCopy(e)
		}
		return nil
	})
	if found.Events > 0 {
		s.matched = append(s.matched, d.Name)
		s.matches = append(s.matches, found)
	}
	if found.Events > 0 || hasCopy {
		s.needed = append(s.needed, d.Manifest)
	}
	return err
}

// withSelectionHint explains how to search without an unreadable archive.
func withSelectionHint(err error, created Range) error {
	period := "select another period (--where created:SINCE..UNTIL)"
	if newest, invalid := time.Parse(time.RFC3339, created.Max); invalid == nil {
		period = fmt.Sprintf("exclude its period (--where '!created:%s..%s')", created.Min, record.FormatTime(newest.Add(time.Microsecond)))
	}
	return outrider.WithHint(err, cmp.Or(outrider.Hint(err), "check the archive's name and storage")+"; to search the other archives, name them (--archive) or "+period)
}
