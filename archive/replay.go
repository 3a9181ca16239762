package archive

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// ReadEvents implements ops.ArchiveReader. It is like Restore, but it reads all
// archives if names is empty, and it skips those whose events were all created before
// since or after until. A zero time is no bound.
func (a *Archive) ReadEvents(ctx context.Context, names []string, since, until time.Time, yield func(store.Retained) error) (err error) {
	if len(names) == 0 {
		if names, err = a.List(ctx); err != nil {
			return err
		}
	}
	var relevant []string
	for _, name := range names {
		m, err := a.Manifest(ctx, name)
		if err != nil {
			return err
		}
		if !m.createdOutside(since, until) {
			relevant = append(relevant, name)
		}
	}
	_, err = a.Restore(ctx, relevant, yield)
	return err
}

// createdOutside is false if the creation times are unknown.
func (s Summary) createdOutside(since, until time.Time) bool {
	oldest, errOldest := time.Parse(time.RFC3339, s.Created.Min)
	newest, errNewest := time.Parse(time.RFC3339, s.Created.Max)
	return errOldest == nil && errNewest == nil && (newest.Before(since) || !until.IsZero() && oldest.After(until))
}
