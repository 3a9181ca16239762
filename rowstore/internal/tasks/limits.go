package tasks

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// limit is one limit that all workers share, during one claim. A claim calls the methods in this order.
type limit interface {
	// lock queues the statements whose results narrow needs. The caller receives them.
	lock(t *claimTx) error
	// narrow reduces what the claim can take. It returns errContended if another claim has locked the limit.
	narrow(t *claimTx, a *allowance) error
	// reserve records that some tasks use the first of the planned starts.
	reserve(t *claimTx, claims []*claim, starts []int64) error
}

// allowance is what the limits allow one claim.
type allowance struct {
	tasks        int
	onlyRecovery bool               // the task must have an expired claim, whose slot it inherits
	reached      store.ReachedLimit // why tasks is 0, or onlyRecovery is set
	wait         time.Duration      // if tasks is 0, and the time is known

	calendar calendar
	gaps     *sharedRate // the rate whose unused periods the calendar can fill, or nil
	readAt   time.Time   // calendar.now, by the clock of this process
}

// local converts a start to the clock of this process.
func (a *allowance) local(start int64) time.Time {
	return a.readAt.Add(time.Duration(start-a.calendar.now) * time.Microsecond)
}

// claimLimits is the step of a claim that decides how many tasks start, and when. Without limits, all start at once.
type claimLimits struct {
	allowance
	taskType string
	all      []limit
	groups   groupLimits
}

// sharedLimits has what the claims of a table remember about their limits.
type sharedLimits struct {
	o         *state.Outbox
	isolation *isolation
	rates     sharedMap[store.Rate, *sharedRate]
	surveys   sharedMap[store.Rate, *groupSurvey]

	registered sharedMap[[2]string, bool] // by type and cost
	waited     sharedMap[string, int64]   // when this process last waited for each cost
	costRates  sharedMap[string, float64] // the rate of each cost in this process, at which its adjustments count
	filled     sharedMap[string, bool]    // whether each limit on slots was full after the last claim
	freed      freedSlots
	prunedAt   atomic.Pointer[time.Time]
}

// lock returns the limits of a claim, and queues their locks.
func (s *sharedLimits) lock(t *claimTx, p store.TakeParams) (*claimLimits, error) {
	c := &claimLimits{taskType: p.Type}
	groups := &groupLock{rateLock: rateLock{source: "groups of " + s.o.Source, name: p.Type}}
	if p.GroupEvery > 0 { // it must be first, because its reserve can return errContended
		c.groups.rate = &groupRate{o: s.o, groupLock: groups, taskType: p.Type, every: storekit.CeilMicros(p.GroupEvery),
			survey: s.surveyOf(p), next: map[string]int64{}}
		c.all = append(c.all, c.groups.rate)
	}
	if p.GroupLimit > 0 {
		c.groups.slots = &groupSlots{groupLock: groups, limit: p.GroupLimit, tasks: runningTasks{s, []string{p.Type}, true}}
		c.all = append(c.all, c.groups.slots)
	}
	for i := range p.Concurrency {
		c.all = append(c.all, s.slots(p, i))
	}
	if p.Cost.Every > 0 {
		s.costRates.set(p.Cost.Name, p.Cost.PerSecond)
		c.all = append(c.all, &costLimit{sharedLimits: s, row: rateLock{source: s.o.Costs.Source(), name: p.Cost.Name},
			charge: storekit.CeilMicros(p.Cost.Every), perSecond: p.Cost.PerSecond})
	}
	owners := []string{p.Type}
	for _, higher := range p.YieldTo {
		owners = append(owners, higher.Type)
	}
	for i, r := range p.Rates {
		s.rates.m.LoadOrStore(r, &sharedRate{o: s.o, name: r.Name, every: storekit.CeilMicros(r.Every)})
		rate := rateLimit{rate: s.rates.get(r), row: rateLock{source: s.o.Source, name: r.Name}, owners: owners}
		if i == 0 {
			c.all = append(c.all, &firstRate{rate, &c.calendar})
		} else {
			c.all = append(c.all, &rate)
		}
	}
	var err error
	for _, l := range c.all {
		err = errors.Join(err, l.lock(t))
	}
	return c, err
}

func (s *sharedLimits) surveyOf(p store.TakeParams) *groupSurvey {
	key := store.Rate{Name: p.Type, Every: p.GroupEvery}
	s.surveys.m.LoadOrStore(key, &groupSurvey{})
	return s.surveys.get(key)
}

// maintain does the work for the limits of a type that must not delay other workers' claims.
func (s *sharedLimits) maintain(ctx context.Context, p store.TakeParams) error {
	if p.GroupEvery > 0 {
		s.pruneGroupRates(ctx)
	}
	key := [2]string{p.Type, p.Cost.Name}
	if p.Cost.Every == 0 || s.registered.get(key) {
		return nil
	}
	err := s.o.DB.Read(ctx, func(t *state.Tx) error { return s.o.Costs.Register(t, p.Type, p.Cost.Name) })
	s.registered.set(key, err == nil)
	return err
}

// narrow applies the limits to a claim of up to n tasks.
func (c *claimLimits) narrow(t *claimTx, n int) (err error) {
	c.allowance = allowance{tasks: n, readAt: time.Now()}
	for i := 0; i < len(c.all) && c.tasks > 0 && err == nil; i++ {
		err = c.all[i].narrow(t, &c.allowance)
	}
	return err
}

// plan returns the starts of up to n tasks, or else how long the limits allow none, if that is known.
func (c *claimLimits) plan(t *claimTx, n int) (starts []int64, wait time.Duration, _ error) {
	if err := c.narrow(t, n); err != nil || c.tasks == 0 {
		return nil, c.wait, err
	}
	if rate := c.gaps; rate != nil {
		unused, owners := rate.borrow()
		c.calendar.unused, c.calendar.aligned = unused, !slices.Contains(owners, c.taskType)
		t.onCommit(func() { rate.keep(c.calendar.now, c.calendar.unused...) }) // after an error, they are lost instead
	}
	starts, micros := c.calendar.plan(c.tasks)
	return starts, time.Duration(micros) * time.Microsecond, nil
}

// restrict returns the filter for the search. The limits of groups apply there, because it must find other groups instead.
func (c *claimLimits) restrict(allowed filter) filter {
	allowed.groups, allowed.onlyRecovery = c.groups, c.onlyRecovery
	return allowed
}

// foundNothing follows a search without a result. It returns when a waiting group can start, if one has caused that.
func (c *claimLimits) foundNothing(t *claimTx) time.Duration {
	due := c.groups.rate.firstDue()
	if due == never {
		return 0
	}
	c.reached = store.ReachedLimit{Limit: store.LimitGroupEvery}
	rate := c.groups.rate
	wait, others := time.Duration(due-rate.now)*time.Microsecond, rate.survey.want()
	switch {
	case !t.leftGroups:
		return wait
	case rate.lowered:
		return surveyPause
	}
	return min(wait, others)
}

// reserve gives the first of the planned starts to some tasks. After errContended, it has written nothing.
func (c *claimLimits) reserve(t *claimTx, claims []*claim, starts []int64) (err error) {
	for i := 0; i < len(c.all) && err == nil; i++ {
		err = c.all[i].reserve(t, claims, starts)
	}
	return err
}
