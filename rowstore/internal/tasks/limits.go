package tasks

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// limit is one limit that all workers share, during the claim of one type. A claim calls the methods in this order.
type limit interface {
	// lock queues the statements whose results narrow needs.
	lock(t *claimTx)
	// narrow reduces what the type can take, and can be called again. It returns errContended if another claim has locked the limit.
	narrow(t *claimTx, a *allowance) error
	// reserve records that some tasks use the first of the planned starts.
	reserve(t *claimTx, claims []*claim, starts []int64) error
}

// allowance is what the limits allow one type.
type allowance struct {
	tasks int
	bound store.TakeWait // the limit that has determined tasks, if any
	full  store.TakeWait // a limit that has no free slot, if any

	calendar calendar
	readAt   time.Time // calendar.now, by the clock of this process
}

// limit allows at most n tasks.
func (a *allowance) limit(n int, reason store.TakeWait) {
	if n <= a.tasks {
		a.tasks, a.bound = n, reason
	}
}

// onlyRecovery reports whether the task must have an expired claim, whose slot it inherits.
func (a *allowance) onlyRecovery() bool { return a.full.Reason != "" }

// local converts a start to the clock of this process.
func (a *allowance) local(start int64) time.Time {
	return a.readAt.Add(time.Duration(start-a.calendar.now) * time.Microsecond)
}

// claimLimits is the step of a claim that decides how many tasks of a type start, and when. Without limits, all start at once.
type claimLimits struct {
	allowance
	taskType string
	all      []limit
	rates    []startLimit // those of all that space the starts
	first    *firstRate   // nil without a shared rate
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

// hasSharedLimits reports whether the claim of a type needs to lock a limit.
func hasSharedLimits(p store.TypeParams) bool {
	return len(p.Rates)+len(p.Concurrency)+p.GroupLimit > 0 || p.GroupEvery+p.Cost.Every > 0
}

// lock returns the limits of a type, and queues their locks.
func (s *sharedLimits) lock(t *claimTx, p store.TypeParams) *claimLimits {
	c := &claimLimits{taskType: p.Type}
	if !hasSharedLimits(p) {
		return c
	}
	groups := groupLock{rateLockOf(t, "groups of "+s.o.Source, p.Type)}
	if p.GroupEvery > 0 { // it must be first, because its reserve can return errContended
		c.groups.rate = &groupRate{o: s.o, groupLock: groups, taskType: p.Type, every: storekit.CeilMicros(p.GroupEvery),
			paced: p.Pace.Every > 0, survey: s.surveyOf(p), next: map[string]int64{}}
		c.all = append(c.all, c.groups.rate)
	}
	if p.GroupLimit > 0 {
		c.groups.slots = &groupSlots{groupLock: groups, limit: p.GroupLimit}
		c.all = append(c.all, c.groups.slots)
	}
	for _, l := range p.Concurrency {
		c.all = append(c.all, &sharedSlots{row: rateLockOf(t, "slots of "+s.o.Source, l.Name), taskType: p.Type, TaskConcurrency: l, shared: s})
	}
	if p.Cost.Every > 0 {
		s.costRates.set(p.Cost.Name, p.Cost.PerSecond)
		c.all = append(c.all, &costLimit{sharedLimits: s, row: rateLockOf(t, s.o.Costs.Source(), p.Cost.Name),
			charge: storekit.CeilMicros(p.Cost.Every), perSecond: p.Cost.PerSecond})
	}
	owners := []string{p.Type}
	for _, higher := range p.YieldTo {
		owners = append(owners, higher.Type)
	}
	for i, r := range p.Rates {
		s.rates.m.LoadOrStore(r, &sharedRate{o: s.o, name: r.Name, every: storekit.CeilMicros(r.Every)})
		rate := rateLimit{rate: s.rates.get(r), row: rateLockOf(t, s.o.Source, r.Name), owners: owners}
		if i == 0 {
			c.first = &firstRate{rate, &c.calendar}
			c.addRate(c.first)
		} else {
			c.addRate(&rate)
		}
	}
	for _, l := range c.all {
		l.lock(t)
	}
	return c
}

func (c *claimLimits) addRate(l startLimit) {
	c.all = append(c.all, l)
	c.rates = append(c.rates, l)
}

// addPace adds the worker's own rate, which must follow the shared ones.
func (c *claimLimits) addPace(pace *workerPace) {
	if pace.Every > 0 {
		c.addRate(pace)
	} else {
		c.all = append(c.all, pace)
	}
}

func (s *sharedLimits) surveyOf(p store.TypeParams) *groupSurvey {
	key := store.Rate{Name: p.Type, Every: p.GroupEvery}
	s.surveys.m.LoadOrStore(key, &groupSurvey{})
	return s.surveys.get(key)
}

// maintain does the work for the limits of a type that must not delay other workers' claims.
func (s *sharedLimits) maintain(ctx context.Context, p store.TypeParams) error {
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

// plan returns the starts of up to n tasks, or else why the limits allow none.
func (c *claimLimits) plan(t *claimTx, n int) (starts []int64, wait store.TakeWait, _ error) {
	if err := c.narrow(t, n); err != nil || c.tasks == 0 {
		return nil, c.bound, err
	}
	if c.first != nil {
		gaps := c.first.gaps(t)
		c.calendar.unused = slices.Clone(gaps.unused)
		c.calendar.aligned = !slices.Contains(gaps.owners, c.taskType)
	}
	starts, micros := c.calendar.plan(c.tasks)
	if len(starts) == 0 {
		wait = c.slowestRate()
		wait.For = time.Duration(micros) * time.Microsecond
	}
	return starts, wait, nil
}

// slowestRate returns the rate under which the next start is latest.
func (c *claimLimits) slowestRate() (slowest store.TakeWait) {
	var latest int64
	for i, rate := range c.rates {
		if next, wait := rate.nextStart(&c.allowance); i == 0 || next > latest {
			latest, slowest = next, wait
		}
	}
	return slowest
}

// reached follows reserve. It returns the limit that has delayed the last of the tasks, or that allows no further one.
func (c *claimLimits) reached(claims []*claim) store.TakeWait {
	switch {
	case len(claims) == c.tasks && c.bound.Reason != "":
		return c.bound
	case claims[len(claims)-1].start.After(c.readAt):
		return c.slowestRate()
	}
	return store.TakeWait{}
}

// restrict returns the filter for the search. The limits of groups apply there, because it must find other groups instead.
func (c *claimLimits) restrict(allowed filter) filter {
	allowed.groups, allowed.onlyRecovery = c.groups, c.onlyRecovery()
	return allowed
}

// foundNothing follows a search without a result. It returns the limit that has caused that, if there is one.
func (c *claimLimits) foundNothing() store.TakeWait {
	rate := c.groups.rate
	due := rate.firstDue()
	if due == never {
		return c.full
	}
	wait := store.TakeWait{Reason: store.WaitGroupRate, OfType: true, For: time.Duration(due-rate.now) * time.Microsecond}
	others := rate.survey.want()
	switch {
	case !rate.leftGroups:
	case rate.lowered:
		wait.For = surveyPause
	default:
		wait.For = min(wait.For, others)
	}
	return wait
}

// reserve gives the first of the planned starts to some tasks. After errContended, it has written nothing.
func (c *claimLimits) reserve(t *claimTx, claims []*claim, starts []int64) (err error) {
	for i := 0; i < len(c.all) && err == nil; i++ {
		err = c.all[i].reserve(t, claims, starts)
	}
	return err
}
