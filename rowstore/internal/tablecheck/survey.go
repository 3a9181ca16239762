package tablecheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// repeatWarnings is how often a relay logs the same findings again.
const repeatWarnings = time.Hour

// ScanPause returns how long to wait after a periodic check that can read the whole table, so that
// it takes 2% of the time, but runs at least once a minute.
func ScanPause(took time.Duration) time.Duration { return min(49*took, time.Minute) }

// Survey holds the result of a relay's periodic search for unmapped rows, so that claims need no
// query for it.
type Survey struct {
	Scans *Scans

	o         *state.Outbox
	latest    atomic.Pointer[Unmapped]
	misread   atomic.Pointer[error] // from the last CheckColumns
	orderSkip atomic.Bool           // from the last claim; false in a process that runs no relay

	reusable atomic.Pointer[datedSearch] // the last search of Find in a slow table

	mu       sync.Mutex     // serializes searches and guards the rest
	next     time.Time      // of the next search
	seen     *foreignClaims // by the last search, or nil before the first
	logged   string         // identifies the findings that were logged last
	loggedAt time.Time
}

type datedSearch struct {
	*Unmapped
	until time.Time
}

// NewSurvey returns the survey of a table.
func NewSurvey(o *state.Outbox, scans *Scans) *Survey { return &Survey{o: o, Scans: scans} }

func (s *Survey) search(ctx context.Context) (*Unmapped, error) {
	return statusSearch{s.o.Mapping, s.o.DB.With(ctx)}.run()
}

// effective returns u, without its blockers under order: skip.
func (s *Survey) effective(u *Unmapped) *Unmapped {
	if u == nil || len(u.Blockers) == 0 || !s.orderSkip.Load() {
		return u
	}
	return &Unmapped{m: u.m, values: u.values, sampled: u.sampled}
}

// Find searches for unmapped rows now, for an operator. It does not affect claims, or log the result.
// As for a relay that starts, all claims of other publishers block their keys.
func (s *Survey) Find(ctx context.Context, f Freshness) (*Unmapped, error) {
	claims, err := findForeignClaims(ctx, s.Scans, f)
	if err != nil {
		return nil, err
	}
	u, err := s.recentSearch(ctx)
	if err != nil {
		return nil, err
	}
	return s.effective(u.withClaims(claims)), nil
}

// recentSearch is like search, but reuses a recent result in a slow table.
func (s *Survey) recentSearch(ctx context.Context) (*Unmapped, error) {
	began := time.Now()
	if last := s.reusable.Load(); last != nil && began.Before(last.until) {
		return last.Unmapped, nil
	}
	u, err := s.search(ctx)
	if err == nil && s.Scans.Slow() {
		s.reusable.Store(&datedSearch{u, time.Now().Add(max(minReuse, ScanPause(time.Since(began))))})
	}
	return u, err
}

// blockingClaims returns the claims of other publishers that exist at the first search, or in two
// successive ones. A running publisher finishes the others before they matter. The caller holds mu.
func (s *Survey) blockingClaims(ctx context.Context) (foreignClaims, error) {
	if s.orderSkip.Load() {
		s.seen = nil
		return foreignClaims{}, nil
	}
	found, err := findForeignClaims(ctx, s.Scans, Current)
	earlier := s.seen
	switch {
	case err != nil && earlier != nil:
		return *earlier, err
	case err != nil:
		return found, err
	}
	if s.seen = &found; earlier == nil {
		return found, nil
	}
	return found.alsoIn(*earlier), nil
}

// Run searches for unmapped rows and logs new findings, unless the previous search was too recent.
func (s *Survey) Run(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	began := time.Now()
	if began.Before(s.next) {
		return nil
	}
	u, err := s.search(ctx)
	if err != nil {
		return s.wrap(err)
	}
	claims, claimsErr := s.blockingClaims(ctx)
	u = u.withClaims(claims)
	// The first claim waits for this result. It must not deliver rows before the checks below have seen them.
	defer s.latest.Store(u)
	u = s.effective(u)
	sorting, err := SortWarning(ctx, s.o, s.o.AvailableAt)
	future, futureErr := FutureWarning(ctx, s.o)
	s.next = time.Now().Add(ScanPause(max(time.Since(began), s.Scans.last().took)))
	findings := fmt.Sprint(sorting, future != "", len(u.retries) > 0, len(u.claims.keys) > 0)
	for _, v := range u.values {
		findings += v.where
	}
	if findings != s.logged || time.Since(s.loggedAt) > repeatWarnings {
		s.logged, s.loggedAt = findings, began
		for _, w := range append(u.Warnings(), NonEmpty(u.claimsWarning(), sorting, future)...) {
			s.o.Log.Warn("adopted table needs attention", "table", s.o.Name, "detail", w)
		}
	}
	return s.wrap(errors.Join(claimsErr, err, futureErr))
}

// Latest returns the result of the last Run, for a claim. The first claim waits for one. It omits the
// claims of other publishers that have ended, so it must be called before the pending rows are read.
func (s *Survey) Latest(ctx context.Context, orderSkip bool) (*Unmapped, error) {
	if err := s.misread.Load(); err != nil {
		return nil, *err
	}
	s.orderSkip.Store(orderSkip)
	u := s.latest.Load()
	switch {
	case u == nil:
		err := s.Run(ctx)
		return s.effective(s.latest.Load()), err
	case orderSkip, len(u.claims.keys) == 0, time.Since(u.claims.read) < recheckClaims:
		return s.effective(u), nil
	}
	claims, err := readClaims(ctx, s.o, u.claims.rows())
	if err != nil {
		return nil, err
	}
	current := u.withClaims(claims)
	s.latest.CompareAndSwap(u, current)
	return current, nil
}

// TaskWarnings runs the same checks as Run for a task worker, and returns the findings. unset is
// the argument of SortWarning.
func (s *Survey) TaskWarnings(ctx context.Context, unset string) ([]string, error) {
	if err := s.CheckColumns(ctx); err != nil {
		return nil, fmt.Errorf("rowstore: %w", err)
	}
	u, err := s.search(ctx)
	if err != nil {
		return nil, s.wrap(err)
	}
	sorting, err := SortWarning(ctx, s.o, unset)
	future, futureErr := FutureWarning(ctx, s.o)
	return NonEmpty(u.valuesWarning(), sorting, future), s.wrap(errors.Join(err, futureErr))
}

func (s *Survey) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("rowstore: check the status values of table %s: %w", s.o.Name, s.o.DB.Explain(err))
}

// NonEmpty returns the strings that are not empty.
func NonEmpty(list ...string) []string {
	return slices.DeleteFunc(list, func(s string) bool { return s == "" })
}
