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
	o         *state.Outbox
	latest    atomic.Pointer[Unmapped]
	misread   atomic.Pointer[error] // from the last CheckColumns
	orderSkip atomic.Bool           // from the last claim; false in a process that runs no relay

	mu       sync.Mutex // serializes searches and guards the rest
	next     time.Time  // of the next search
	logged   string     // identifies the findings that were logged last
	loggedAt time.Time
}

// NewSurvey returns the survey of a table.
func NewSurvey(o *state.Outbox) *Survey { return &Survey{o: o} }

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

// Find searches for unmapped rows now, for an operator. It does not store or log the result.
func (s *Survey) Find(ctx context.Context) (*Unmapped, error) {
	u, err := s.search(ctx)
	return s.effective(u), err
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
	// The first claim waits for this result. It must not deliver rows before the checks below have seen them.
	defer s.latest.Store(u)
	u = s.effective(u)
	sorting, err := SortWarning(ctx, s.o, s.o.AvailableAt)
	future, futureErr := FutureWarning(ctx, s.o)
	s.next = time.Now().Add(ScanPause(time.Since(began)))
	findings := fmt.Sprint(sorting, future != "", len(u.Blockers) > 0)
	for _, v := range u.values {
		findings += v.where
	}
	if findings != s.logged || time.Since(s.loggedAt) > repeatWarnings {
		s.logged, s.loggedAt = findings, began
		for _, w := range append(u.Warnings(), NonEmpty(sorting, future)...) {
			s.o.Log.Warn("adopted table needs attention", "table", s.o.Name, "detail", w)
		}
	}
	return s.wrap(errors.Join(err, futureErr))
}

// Latest returns the result of the last Run, for a claim. The first claim waits for one.
func (s *Survey) Latest(ctx context.Context, orderSkip bool) (*Unmapped, error) {
	if err := s.misread.Load(); err != nil {
		return nil, *err
	}
	s.orderSkip.Store(orderSkip)
	if u := s.latest.Load(); u != nil {
		return s.effective(u), nil
	}
	err := s.Run(ctx)
	return s.effective(s.latest.Load()), err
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
