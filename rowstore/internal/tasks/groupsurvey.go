package tasks

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/store"
)

const (
	// A step of a survey reads surveyRows of the index. While the survey hurries, it reads hurriedRows every surveyPause.
	surveyRows, hurriedRows, surveyPause = 250, 5000, 25 * time.Millisecond
	// After a step that has found all groups waiting in a long index, the survey rests for surveyRest times its duration, and at most
	// maxSurveyRest. The tasks of other types would otherwise cause a step with each of their claims.
	surveyRest, maxSurveyRest = 19, time.Second
	// lateRows is how many IDs below the highest one a step reads again, because inserts can commit out of order.
	lateRows = 200
	// maxSurveyAge is the pause after which a survey starts again, instead of reading all that has happened meanwhile.
	maxSurveyAge = time.Minute
)

// groupKey identifies the ready tasks of one group and priority.
type groupKey struct {
	priority int
	group    string
}

// groupSurvey remembers when the groups of one type can start under their rate, so that claims need not search for them.
//
// Any number of groups can be waiting, and a claim skips only maxWaitingGroups. Once it has left the others, or has
// found only waiting ones, a step of the survey precedes the next claim. The step takes two queries and no lock. It
// reads the groups of new tasks, those whose remembered time has come, and the next part of the index. If none of them
// can start, there is no claim. Otherwise the claim is offered those that can. For example, with 5,000 groups that
// each start once an hour, a new group is offered after one step, and each of the others when its hour is over.
//
// The survey only saves work: a claim still checks each group's row under its lock. The price is that a task which
// becomes ready in any other way, as when another worker releases it, waits until the steps reach it in the index.
type groupSurvey struct {
	mu     sync.Mutex
	wanted bool                   // a step precedes the next claim
	starts map[groupKey]time.Time // the groups that had a ready task, by the clock of this process
	at     surveyPosition
	rests  time.Time // until then, only a due group causes a step
}

// surveyPosition is what one step passes to the next.
type surveyPosition struct {
	began   time.Time
	after   groupKey // the next part of the index follows this group
	laps    int      // how often the survey must still reach the end of the index before it knows all groups
	newest  int64    // the highest ID in the table
	changes int64    // counts the actions of operators
}

// indexStart precedes all groups.
var indexStart = groupKey{priority: math.MaxInt16 + 1}

// want makes a step precede the next claim, and returns how soon that can find a group.
func (s *groupSurvey) want() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wanted = true; s.at.laps > 0 || time.Since(s.at.began) > maxSurveyAge {
		return surveyPause
	}
	wait, now := time.Duration(never), time.Now()
	for _, start := range s.starts {
		if start.After(now) {
			wait = min(wait, start.Sub(now))
		}
	}
	return wait
}

// due returns up to maxWaitingGroups groups whose time has come, by priority and then by that time.
func (s *groupSurvey) due() (keys []groupKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for key, start := range s.starts {
		if !start.After(now) {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(a, b groupKey) int { return cmp.Or(b.priority-a.priority, s.starts[a].Compare(s.starts[b])) })
	return keys[:min(len(keys), maxWaitingGroups)]
}

// recheck makes the next step read a group whose task was released.
func (s *groupSurvey) recheck(key groupKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.starts != nil {
		s.starts[key] = time.Now()
	}
}

// begin returns the position of a step, and how long it can be postponed, if that is positive.
func (s *groupSurvey) begin() (at surveyPosition, rest time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wanted = false; len(s.starts) == 0 || time.Since(s.at.began) > maxSurveyAge {
		s.starts, s.at = map[groupKey]time.Time{}, surveyPosition{after: indexStart, laps: 1}
	}
	return s.at, time.Until(s.rests)
}

// end records a step, and reports whether the survey knows that all groups wait.
func (s *groupSurvey) end(step *surveyStep) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range step.due {
		delete(s.starts, key)
	}
	maps.Copy(s.starts, step.starts)
	s.at, s.rests = step.at, time.Time{}
	allWait := len(s.starts) > 0 && s.at.laps == 0 && !step.claimable
	if allWait && s.at.after != indexStart {
		s.rests = time.Now().Add(min(surveyRest*time.Since(s.at.began), maxSurveyRest))
	}
	return allWait
}

// surveys reports whether a step of the survey precedes the next claim of a type.
func (c *claimer) surveys(p store.TypeParams) bool {
	if p.GroupEvery == 0 {
		return false
	}
	s := c.shared.surveyOf(p)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.wanted
}

// groupsWait takes a step of each survey that is wanted. It returns when to ask again for the types that need no claim.
func (c *claimer) groupsWait(ctx context.Context, p store.TakeParams) (map[string]time.Duration, error) {
	waits := map[string]time.Duration{}
	var steps []*surveyStep
	for _, one := range p.Types {
		if !c.surveys(one) {
			continue
		}
		s := c.shared.surveyOf(one)
		step := &surveyStep{survey: s, tasks: c.fair.index.of(nil, filter{onlyType: one.Type}), finder: c.finder, every: one.GroupEvery, due: s.due()}
		step.records = recordsAny(p.Outcomes, []string{one.Type})
		var rest time.Duration
		step.from, rest = s.begin()
		if rest > 0 && len(step.due) == 0 && !step.records {
			waits[one.Type] = min(rest, s.want())
			continue
		}
		steps = append(steps, step)
	}
	if err := readSteps(dbserver.Trust(ctx, dbserver.TrustWhileIdle), c.o, steps); err != nil {
		return nil, fmt.Errorf("rowstore: read the waiting groups: %w", err)
	}
	for _, step := range steps {
		s := step.survey
		if !s.end(step) || step.records {
			continue
		}
		wait := s.want()
		if len(s.due()) > 0 { // more groups were due than one step reads
			wait = time.Millisecond
		}
		waits[step.tasks.taskType] = wait
	}
	return waits, nil
}
