package rowstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// repeatWarnings is how often a relay logs the same findings again.
const repeatWarnings = time.Hour

// survey holds the result of a relay's periodic search for unmapped rows, so that claims need no
// query for it.
type survey struct {
	latest    atomic.Pointer[unmapped]
	orderSkip atomic.Bool // from the last claim; false in a process that runs no relay

	mu       sync.Mutex // serializes searches and guards the rest
	next     time.Time  // of the next search
	logged   string     // identifies the findings that were logged last
	loggedAt time.Time
}

// effective returns u, without its blockers under order: skip.
func (sv *survey) effective(u *unmapped) *unmapped {
	if u == nil || len(u.blockers) == 0 || !sv.orderSkip.Load() {
		return u
	}
	return &unmapped{values: u.values, sampled: u.sampled}
}

// surveyTable searches for unmapped rows and logs new findings. The longer a search takes, the
// more calls are skipped after it.
func (s *Store) surveyTable(ctx context.Context) error {
	e, sv := s.events, s.events.survey
	sv.mu.Lock()
	defer sv.mu.Unlock()
	began := time.Now()
	if began.Before(sv.next) {
		return nil
	}
	u, err := s.findUnmapped(ctx)
	if err != nil {
		return s.surveyError(err)
	}
	// The first claim waits for this result. It must not deliver rows before the checks below have seen them.
	defer sv.latest.Store(u)
	u = sv.effective(u)
	sorting, err := s.sortWarning(ctx, e.AvailableAt)
	future, futureErr := s.futureWarning(ctx)
	sv.next = time.Now().Add(min(calmer*time.Since(began), seldom))
	findings := fmt.Sprint(sorting, future != "", len(u.blockers) > 0)
	for _, v := range u.values {
		findings += v.where
	}
	if findings != sv.logged || time.Since(sv.loggedAt) > repeatWarnings {
		sv.logged, sv.loggedAt = findings, began
		for _, w := range nonEmpty(u.valuesWarning(e), u.blockersWarning(e), sorting, future) {
			s.cfg.Logger.Warn("adopted table needs attention", "table", e.Name, "detail", w)
		}
	}
	return s.surveyError(errors.Join(err, futureErr))
}

func (s *Store) surveyError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("rowstore: check the status values of table %s: %w", s.events.Name, s.explain(err))
}

// latestUnmapped returns the result of the last search. The first claim waits for one.
func (s *Store) latestUnmapped(ctx context.Context, orderSkip bool) (*unmapped, error) {
	sv := s.events.survey
	sv.orderSkip.Store(orderSkip)
	if u := sv.latest.Load(); u != nil {
		return sv.effective(u), nil
	}
	err := s.surveyTable(ctx)
	return sv.effective(sv.latest.Load()), err
}

// Warnings reports conditions that need an operator, such as rows whose status the mapping does
// not know. Workers of package task log them.
func (q *Tasks) Warnings(ctx context.Context) ([]string, error) {
	u, err := q.st.findUnmapped(ctx)
	if err != nil {
		return nil, q.st.surveyError(err)
	}
	sorting, err := q.st.sortWarning(ctx, q.since)
	future, futureErr := q.st.futureWarning(ctx)
	return nonEmpty(u.valuesWarning(q.events), sorting, future), q.st.surveyError(errors.Join(err, futureErr))
}

func nonEmpty(list ...string) []string {
	return slices.DeleteFunc(list, func(s string) bool { return s == "" })
}
