package httpsink

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// These tests run a relay with default settings in fake time. They are in this package because
// the relay's breaker and the host breaker must follow one rule; see relay/README.md.

const (
	probeInterval  = 23 * time.Second // Breaker.Cap with its jitter
	requestTimeout = 15 * time.Second
	// firstArrival is how long the first sound event may take.
	firstArrival = 2*probeInterval + requestTimeout
	// laterArrival is how long failed events may delay the others after that.
	laterArrival = 2 * time.Second
)

// row is a case of TestSoundEventsFlow.
type row struct {
	to        target
	fault     fault
	failing   int
	trickle   bool
	perMinute int // sound events
	match     bool
}

func allRows() (rows []row) {
	for _, to := range targets {
		for _, f := range tableFaults {
			for _, failing := range []int{1, 40, 2000} {
				for _, perMinute := range []int{4, 6000} {
					for _, trickle := range []bool{false, true} {
						rows = append(rows, row{to, f, failing, trickle, perMinute, false}, row{to, f, failing, trickle, perMinute, true})
					}
				}
			}
		}
	}
	return rows
}

var shortRows = []row{
	{oneHost, unanswered, 2000, false, 6000, false},
	{oneHost, reset, 40, true, 4, false},
	{oneHost, throttled, 40, false, 4, true},
	{busyHosts, unanswered, 40, true, 4, true},
	{broker, throttled, 40, false, 6000, false},
	{broker, refused, 2000, false, 4, true},
	{partitions, refused, 1, false, 4, false},
	{partitions, reset, 40, false, 4, false},
}

func TestSoundEventsFlow(t *testing.T) {
	for _, r := range testkit.Form(shortRows, allRows()) {
		t.Run(r.name(), func(t *testing.T) {
			t.Parallel()
			simulate(t, r.to, r.fault, r.match, r.run)
		})
	}
}

func TestSoundEventsFlowWithSeveralTypes(t *testing.T) {
	for _, r := range shortRows {
		t.Run(r.name(), func(t *testing.T) {
			for _, types := range testkit.Variants(t, separateTypes, sharedTypes) {
				t.Run(string(types), func(t *testing.T) {
					t.Parallel()
					simulate(t, r.to, r.fault, r.match, func(s *simulation) {
						s.types = types
						r.run(s)
					})
				})
			}
		})
	}
}

func (r row) name() string {
	return fmt.Sprintf("%s/%s/%d/trickle=%v/sound=%d/match=%v", r.to, r.fault, r.failing, r.trickle, r.perMinute, r.match)
}

func (r row) run(s *simulation) {
	r.addFailing(s)
	began := time.Now()
	pause, each, duration := time.Minute/time.Duration(r.perMinute), 1, 150*time.Second
	if pause < 100*time.Millisecond {
		pause, each, duration = time.Second/4, r.perMinute/240, firstArrival+20*time.Second+r.grace()
	}
	for time.Since(began) < duration {
		s.add(sound, each)
		s.sleep(pause)
	}
	s.sleep(laterArrival)
	// Most of a large trickle is still untried at the first success, so only the first promise applies.
	hidden := r.trickle && r.failing > 40
	first, longest := s.soundDelays(r.grace(), hidden)
	if first > firstArrival {
		s.t.Errorf("the first sound event arrived after %v", first)
	} else if longest > laterArrival && !hidden || longest > firstArrival {
		s.t.Errorf("after the first success at %v, a sound event waited for %v", first, longest)
	}
	if r.failing <= 40 { // the store in memory is too slow for thousands of single retries
		s.repair(6 * time.Minute)
	}
}

// grace returns how long failing events that are still untried at the first success can delay others.
func (r row) grace() time.Duration {
	switch {
	case r.trickle && r.failing == 40: // they can open the breaker once more
		return firstArrival
	case r.fault == unanswered: // the last one takes Destination.SlowAfter
		return time.Second
	}
	return 0
}

// addFailing fills both claims that a lease can have started.
func (r row) addFailing(s *simulation) {
	if !r.trickle {
		s.add(failing, r.failing-1)
		s.sleep(5 * time.Second)
		s.add(failing, 1)
		s.sleep(time.Second)
		return
	}
	for left := r.failing; left > 0; left -= max(1, r.failing/40) {
		s.add(failing, max(1, r.failing/40))
		s.sleep(time.Second)
	}
}

// New events keep failing among the sound ones.
func TestSoundEventsAmongNewFailures(t *testing.T) {
	for _, to := range testkit.Form(targets[:1], targets) {
		for _, f := range append([]fault{badGateway, serverError}, tableFaults...) {
			for pause, ratio := range map[time.Duration]int{time.Second / 4: 4, 15 * time.Second: 1} {
				t.Run(fmt.Sprintf("%s/%s/%v", to, f, pause), func(t *testing.T) {
					simulate(t, to, f, false, func(s *simulation) {
						for began := time.Now(); time.Since(began) < 3*time.Minute; {
							s.add(failing, 1)
							for range ratio {
								s.sleep(pause / 2)
								s.add(sound, 1)
								s.sleep(pause / 2)
							}
						}
						if first, longest := s.soundDelays(0, false); max(first, longest) > laterArrival {
							s.t.Errorf("the first sound event waited for %v, and a later one for %v", first, longest)
						}
						s.repair(6 * time.Minute)
					})
				})
			}
		}
	}
}

// The first unsent event of a busy key is old, and its successors arrive through Due claims.
func TestBusyKeysAtASlowDestination(t *testing.T) {
	for f, n := range map[fault]struct{ burst, perSecond int }{
		askedToWait: {0, 1}, throttled: {200, 1}, badGateway: {200, 0}, serverError: {200, 0}, unanswered: {40, 1},
	} {
		t.Run(string(f), func(t *testing.T) {
			simulate(t, oneHost, f, false, func(s *simulation) {
				s.latency.Store(int64(300 * time.Millisecond))
				s.add(failing, n.burst)
				for range 360 {
					s.keys = 3
					s.add(sound, 3)
					s.keys = 0
					s.add(failing, n.perSecond)
					s.sleep(time.Second)
				}
				// Each key first has to catch up, one event at a time.
				if first, longest := s.soundDelays(4*time.Minute, false); first > firstArrival || longest > 2*laterArrival {
					s.t.Errorf("the first sound event waited for %v, and a late one for %v", first, longest)
				}
			})
		})
	}
}

func TestHiddenSoundEventArrives(t *testing.T) {
	for _, f := range testkit.Form(tableFaults[3:], tableFaults) {
		t.Run(string(f), func(t *testing.T) {
			simulate(t, oneHost, f, false, func(s *simulation) {
				s.add(failing, 100)
				s.sleep(time.Minute)
				s.add(failing, 10)
				s.add(sound, 1)
				s.add(failing, 10)
				s.await(40*time.Minute, func() bool { return len(s.arrived) == 1 })
			})
		})
	}
}

func TestCompleteOutageWithABacklog(t *testing.T) {
	const keys, duration = 500, 4 * time.Minute
	for _, to := range testkit.Form(targets[:1], []target{oneHost, broker, partitions}) {
		for _, f := range tableFaults {
			t.Run(fmt.Sprintf("%s/%s", to, f), func(t *testing.T) {
				simulate(t, to, f, false, func(s *simulation) {
					s.keys = keys
					s.add(failing, 11_000) // more than two claims
					s.sleep(59 * time.Second)
					if n := s.waitingRows(); f == refused && n > 0 {
						s.t.Errorf("%d delivery state rows in the first minute without a connection", n)
					}
					before := s.failures.Load()
					for range duration / time.Second {
						s.add(failing, 1)
						s.sleep(time.Second)
					}
					if n := s.failures.Load() - before; n > int64(duration/(15*time.Second)) || n < int64(duration/(probeInterval+requestTimeout)) {
						s.t.Errorf("%d requests in %v", n, duration)
					}
					if n := s.waitingRows(); n > keys {
						s.t.Errorf("%d delivery state rows for %d keys", n, keys)
					}
					if s.usedAttempts.Load() {
						s.t.Error("the outage used attempts")
					}
					s.repair(time.Minute)
				})
			})
		}
	}
}

// The window must also grow if each response takes longer than Destination.SlowAfter.
func TestSlowDestinationRecoversItsConcurrency(t *testing.T) {
	const events, connections = 1000, 64
	for _, latency := range []time.Duration{2 * time.Second, 5 * time.Second} {
		simulate(t, oneHost, badGateway, false, func(s *simulation) {
			s.latency.Store(int64(latency))
			s.add(failing, events)
			s.sleep(time.Minute)
			s.repair(firstArrival + 3*latency*events/connections)
		})
	}
}

func TestOneDeadHostAmongThree(t *testing.T) {
	const duration = 2 * time.Minute
	for _, f := range slices.DeleteFunc(slices.Clone(tableFaults), func(f fault) bool { return f == throttled }) {
		t.Run(string(f), func(t *testing.T) {
			simulate(t, deadHost, f, false, func(s *simulation) {
				traffic := func() {
					for range duration / (time.Second / 2) {
						s.add(failing, 1)
						s.add(sound, 2)
						s.sleep(time.Second / 2)
					}
				}
				traffic()
				before := s.failures.Load()
				traffic()
				if n := s.failures.Load() - before; n == 0 || n > int64(2*duration/hostPause) {
					s.t.Errorf("the dead host got %d requests in %v", n, duration)
				}
				if first, longest := s.soundDelays(0, false); max(first, longest) > laterArrival {
					s.t.Errorf("the first event for another host waited for %v, and a later one for %v", first, longest)
				}
				s.repair(2 * time.Minute)
			})
		})
	}
}

// New events must not pass a destination that has asked everyone to wait.
func TestRetryAfterHoldsUntriedEvents(t *testing.T) {
	simulate(t, oneHost, askedToWait, false, func(s *simulation) {
		for range 100 {
			s.add(failing, 1)
			s.sleep(time.Second)
		}
		if n := s.failures.Load(); n > 10 || n < 4 {
			s.t.Errorf("%d requests in 100 s with Retry-After: 10", n)
		}
		s.repair(time.Minute)
	})
}

// A quota that all events share must not be mistaken for a failure of the events that it has refused.
func TestSharedQuotaIsRespected(t *testing.T) {
	const periods = 20
	for _, requests := range []int{1, 2, 5} {
		t.Run(fmt.Sprint(requests), func(t *testing.T) {
			simulate(t, oneHost, askedToWait, false, func(s *simulation) {
				s.latency.Store(int64(300 * time.Millisecond))
				s.mu.Lock()
				s.quota.requests = requests
				s.mu.Unlock()
				for range periods * quotaPeriod / time.Second {
					s.add(sound, 3)
					s.sleep(time.Second)
				}
				s.await(0, func() bool { return len(s.arrived) >= requests*periods/2 })
				if n := s.failures.Load(); n > 10*periods {
					s.t.Errorf("%d refused requests in %d periods", n, periods)
				}
			})
		})
	}
}
