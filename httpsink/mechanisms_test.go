package httpsink

import (
	"testing"
	"time"
)

// Each of these tests shows what one mechanism in the table of relay/README.md prevents.

// each adds n events of a prefix after every pause, for some rounds.
func (s *simulation) each(pause time.Duration, rounds int, prefix string, n int) {
	for range rounds {
		s.add(prefix, n)
		s.sleep(pause)
	}
}

// expectSoundWithin waits for the first sound event.
func (s *simulation) expectSoundWithin(limit time.Duration) {
	s.await(limit, func() bool { return len(s.arrived) > 0 })
}

// repairUntilFirstArrival ends the fault, and returns within a second after an event has arrived.
func (s *simulation) repairUntilFirstArrival() {
	s.repaired.Store(true)
	s.await(firstArrival, func() bool { return len(s.arrived) > 0 })
}

func TestNewestEventIsProbed(t *testing.T) {
	simulate(t, oneHost, unanswered, false, func(s *simulation) {
		s.add(failing, 200)
		s.sleep(30 * time.Second)
		s.add(failing, 50)
		s.add(sound, 1)
		s.expectSoundWithin(firstArrival)
	})
}

func TestEachTypeIsProbed(t *testing.T) {
	simulate(t, oneHost, unanswered, false, func(s *simulation) {
		s.types = separateTypes
		s.add(failing, 200)
		s.sleep(5 * time.Second)
		s.add(failing, 100)
		s.add(sound, 1)
		s.add(failing, 100)
		s.expectSoundWithin(4 * firstArrival) // it is one of four types
	})
}

func TestBusiestKeyIsProbed(t *testing.T) {
	simulate(t, oneHost, unanswered, false, func(s *simulation) {
		s.add(failing, 200)
		s.sleep(5 * time.Second)
		s.keys = 1
		s.add(sound, 10)
		s.keys = 0
		s.add(failing, 20)
		s.expectSoundWithin(firstArrival)
	})
}

func TestNewEventIsProbedBeforeClaimsAreDeferred(t *testing.T) {
	simulate(t, oneHost, refused, false, func(s *simulation) {
		s.each(time.Second, 6, failing, 1)
		s.add(sound, 1)
		s.expectSoundWithin(probeInterval)
	})
}

func TestUnsentFailingBacklogDelaysNoNewEvent(t *testing.T) {
	simulate(t, oneHost, unanswered, false, func(s *simulation) {
		s.each(time.Second, 40, failing, 10)
		s.sleep(30 * time.Second)
		s.each(3*time.Second, 40, sound, 1)
		if first, longest := s.soundDelays(0, true); first > firstArrival || longest > laterArrival {
			s.t.Errorf("the first sound event waited for %v, and a later one for %v", first, longest)
		}
	})
}

func TestPartialOutageBecomesComplete(t *testing.T) {
	simulate(t, oneHost, badGateway, false, func(s *simulation) {
		s.add(failing, 5)
		s.each(time.Second, 30, sound, 1)
		before := s.failures.Load()
		s.each(time.Second, 60, failing, 10)
		if n := s.failures.Load() - before; n > 200 {
			s.t.Errorf("%d requests in a minute without a success", n)
		}
	})
}

func TestRecoveryBeginsWithFewRequests(t *testing.T) {
	simulate(t, oneHost, badGateway, false, func(s *simulation) {
		s.latency.Store(int64(900 * time.Millisecond))
		s.add(failing, 200)
		s.sleep(10 * time.Second)
		s.repairUntilFirstArrival()
		s.sleep(time.Second)
		s.mu.Lock()
		defer s.mu.Unlock()
		if n := len(s.arrived); n > 1+2+4 {
			s.t.Errorf("%d requests in the first three rounds", n)
		}
	})
}

func TestShareOfRetriesGrowsAfterAnOutage(t *testing.T) {
	simulate(t, broker, refused, false, func(s *simulation) {
		s.latency.Store(int64(500 * time.Millisecond))
		s.add(failing, 1500)
		s.sleep(90 * time.Second)
		s.repairUntilFirstArrival()
		s.repair(9 * time.Second)
	})
}

func TestSmallQuotaGetsFewRefusedRequests(t *testing.T) {
	const periods = 12
	simulate(t, oneHost, askedToWait, false, func(s *simulation) {
		s.latency.Store(int64(300 * time.Millisecond))
		s.mu.Lock()
		s.quota.requests = 2
		s.mu.Unlock()
		s.each(time.Second, int(periods*quotaPeriod/time.Second), sound, 3)
		if n := s.failures.Load(); n > 2*periods {
			s.t.Errorf("%d refused requests in %d periods", n, periods)
		}
	})
}

func TestHostGivesATrialToItsNewestEvent(t *testing.T) {
	simulate(t, busyHosts, unanswered, false, func(s *simulation) {
		s.add(failing, 200)
		s.sleep(20 * time.Second)
		s.each(time.Second, 10, failing, 5)
		s.add(sound, 1)
		s.sleep(firstArrival) // the other host's events keep the relay's breaker closed
		s.expectSoundWithin(0)
	})
}

func TestRetriesDoNotCloseAHostToNewEvents(t *testing.T) {
	simulate(t, busyHosts, reset, false, func(s *simulation) {
		s.add(failing, hostFailures-1)
		s.sleep(time.Minute)
		s.add(sound, 20)
		s.sleep(time.Second / 2)
		s.await(0, func() bool { return len(s.arrived) == 20 })
	})
}

// An unanswered probe would occupy the host's only trial, so the host breaker would refuse the next ones.
func TestProbesPassTheHostBreaker(t *testing.T) {
	simulate(t, oneHost, unanswered, false, func(s *simulation) {
		s.add(elsewhere, 1) // with a second host, the host breaker outlasts a call
		s.sleep(time.Minute)
		s.add(failing, hostFailures)
		s.sleep(requestTimeout + 5*time.Second)
		s.each(time.Second, 2, failing, 1)
		s.add(sound, 1)
		s.expectSoundWithin(time.Second)
	})
}

// Only the newest event is found by a probe. The one in the backlog is sent once the relay has
// detected the partial outage, for which earlier failures must recur after that delivery.
func TestOneDeliveryRevealsAPartialOutage(t *testing.T) {
	simulate(t, broker, refused, false, func(s *simulation) {
		s.add(failing, 20)
		s.sleep(3 * time.Second)
		s.add(failing, 40)
		s.add(sound, 1)
		s.add(failing, 40)
		s.sleep(time.Second)
		s.add(sound, 1)
		s.await(firstArrival, func() bool { return len(s.arrived) == 2 })
	})
}
