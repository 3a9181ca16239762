package slowapi

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
)

const instances = 3

// Deployment configures one instance of an application. Its handler of the type Classify posts to API, with the task's
// ID in Idempotency-Key and its payload in Customer. It reports Tokens-Used as its cost, and holds the type after a 429.
type Deployment struct {
	Database, API string
	Settings      Settings
	Adopted       bool
}

// Instance is a running application. Stop sends SIGTERM, and Kill sends SIGKILL to the worker. Both wait for the exit.
type Instance struct{ Stop, Kill func() }

// starting lets one scenario at a time fill a table or start a process, which leaves the running ones a processor.
var starting sync.Mutex

type limitScenario struct {
	LimitCase
	t       testing.TB
	api     *limitedProvider
	backlog *backlog
	starter func(Deployment) Instance
	running map[string]Instance // by the name in its URL
	started int
}

// RunLimitCases runs cases as parallel subtests. start returns when its instance is ready.
func RunLimitCases(t *testing.T, cases []LimitCase, start func(*testing.T, Deployment) Instance, dialects ...outrider.Dialect) {
	t.Helper()
	for _, c := range cases {
		for _, dialect := range dialects {
			t.Run(fmt.Sprint(c.Name, "/", dialect), func(t *testing.T) {
				t.Parallel()
				c.Run(t, dialect, func(d Deployment) Instance { return start(t, d) })
			})
		}
	}
}

// Run checks the provider's refusals, and returns the share of its capacity that three instances have used.
func (c LimitCase) Run(t testing.TB, dialect outrider.Dialect, start func(Deployment) Instance) (capacity float64) {
	t.Helper()
	s := &limitScenario{LimitCase: c, t: t, api: newLimitedProvider(t, c.limits, c.unreported), starter: start, running: map[string]Instance{}}
	s.fill(dialect)
	for range instances {
		s.start()
	}
	s.awaitCall(time.Time{})
	if c.Restarts {
		s.restartEach()
		s.crashOne()
	}
	from := time.Now().Add(c.warmUp)
	to := from.Add(c.Window)
	s.awaitCall(to)
	for _, instance := range s.running {
		instance.Stop()
	}

	capacity = s.api.capacityUsed(from, to, c.customers)
	refused, _ := s.api.refusals()
	t.Logf("%d accepted calls, refusals %v, capacity used %.3f", len(s.api.acceptedSince(time.Time{})), refused, capacity)
	s.checkRefusals()
	s.backlog.checkStanding(c)
	return capacity
}

func (s *limitScenario) fill(dialect outrider.Dialect) {
	starting.Lock()
	defer starting.Unlock()
	s.backlog = newBacklog(s.t, dialect, s.LimitCase)
}

func (s *limitScenario) start() {
	starting.Lock()
	defer starting.Unlock()
	s.started++
	name := fmt.Sprint(s.started)
	s.running[name] = s.starter(Deployment{s.backlog.distant, s.api.url + "/" + name, s.settings(s.t), s.Adopted})
}

func (s *limitScenario) awaitCall(since time.Time) {
	testkit.Until(s.t, "an accepted call", func() bool { return len(s.api.acceptedSince(since)) > 0 })
}

func (s *limitScenario) restartEach() {
	for _, name := range slices.Sorted(maps.Keys(s.running)) {
		s.start()
		s.running[name].Stop()
		delete(s.running, name)
		s.awaitCall(time.Now())
	}
}

// crashOne kills an instance during a call. It returns when that task has run again, and all slots have been in use since.
func (s *limitScenario) crashOne() {
	interrupted := s.killDuringCall()
	killed, arrivals := time.Now(), s.api.arrivalsOf(interrupted.key)
	s.start()
	testkit.Until(s.t, "the task of the killed instance", func() bool { return s.api.arrivalsOf(interrupted.key) > arrivals })
	recovered := time.Now()
	testkit.Until(s.t, "calls in all slots", func() bool {
		return slices.ContainsFunc(s.api.acceptedSince(recovered), func(c call) bool { return c.running == s.slots })
	})
	s.t.Logf("after the kill, the task ran again in %.0f s, and all slots were in use in %.0f s", recovered.Sub(killed).Seconds(), time.Since(killed).Seconds())
}

func (s *limitScenario) killDuringCall() (interrupted call) {
	defer close(s.api.resumed)
	select {
	case interrupted = <-s.api.intercepted:
	case <-time.After(testkit.Patience):
		s.t.Fatal("no call followed the rolling restart")
	}
	s.running[interrupted.instance].Kill()
	delete(s.running, interrupted.instance)
	return interrupted
}

func (s *limitScenario) checkRefusals() {
	refused, total := s.api.refusals()
	switch {
	case s.unreported && s.estimate < meanTokens:
		if refused["tokens"] == 0 {
			s.t.Error("the provider accepted too low an estimate without reports, so the other cases prove nothing")
		}
	case s.Restarts && total <= s.slots:
	case total > 0:
		s.t.Errorf("the provider refused %d calls: %v", total, refused)
	}
}
