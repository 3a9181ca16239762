package relay

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

func testSchedule(watched bool) *fetchSchedule {
	return newFetchSchedule(&Config{PollMin: 2 * time.Millisecond, PollMax: 10 * time.Millisecond,
		SafetyPoll: time.Second, DuePoll: time.Second}, watched)
}

// complete runs one fetch that returns c at time now.
func (s *fetchSchedule) complete(c store.Claim, now time.Duration) {
	f := s.begin(c.Kind, share{})
	f.claim = &c
	s.succeeded(f, now)
}

func TestPollIntervalGrowsWhileIdle(t *testing.T) {
	const now = time.Second
	s := testSchedule(false)
	for i, step := range []struct{ records, ms int }{{0, 4}, {0, 8}, {0, 10}, {0, 10}, {1, 2}} {
		s.complete(store.Claim{Kind: store.Fresh, Records: make([]outrider.Record, step.records)}, now)
		want := now + time.Duration(step.ms)*time.Millisecond
		if fired, at := s.poll(store.Fresh, now); fired || at != want {
			t.Errorf("step %d: fired %v, next poll at %v, want %v", i, fired, at, want)
		}
		if fired, _ := s.poll(store.Fresh, want); !fired || !s.wants(store.Fresh) {
			t.Errorf("step %d: the poll did not fire", i)
		}
	}
	s = testSchedule(true)
	s.complete(store.Claim{Kind: store.Fresh}, now)
	if _, at := s.poll(store.Fresh, now); at != now+time.Second {
		t.Errorf("a watched store is polled at %v", at)
	}
}

func TestCostlyPollsBecomeRare(t *testing.T) {
	s, now := testSchedule(true), time.Hour
	expect := func(c store.Claim, seconds ...int) {
		t.Helper()
		for _, want := range seconds {
			s.complete(c, now)
			_, at := s.poll(store.Fresh, now)
			if at-now != time.Duration(want)*time.Second {
				t.Fatalf("the next poll is in %v, want %d s", at-now, want)
			}
			now = at
		}
	}
	costly := store.Claim{Kind: store.Fresh, Costly: true}
	expect(costly, 1, 1, 2, 4, 8, 16, 32, 60, 60)
	expect(store.Claim{Kind: store.Fresh}, 1)
	s.request(store.Fresh)
	expect(costly, 1, 1, 2)
	expect(store.Claim{Kind: store.Fresh, Costly: true, Records: make([]outrider.Record, 1)}, 1)
	s.fixedSafetyPoll = true
	expect(costly, 1, 1, 1)
}

func TestDueIsFetchedFirstUnlessFreshWouldStarve(t *testing.T) {
	one := make([]outrider.Record, 1)
	for name, c := range map[string]struct {
		last       store.Claim
		overBudget bool
		want       store.Kind
	}{
		"normal":         {store.Claim{Kind: store.Due, Records: one, More: true}, false, store.Due},
		"empty Due":      {store.Claim{Kind: store.Due, More: true}, false, store.Fresh},
		"small budget":   {store.Claim{Kind: store.Due, Records: one, More: true}, true, store.Fresh},
		"crash recovery": {store.Claim{Kind: store.Fresh, Records: one, More: true, Exclusive: true}, false, store.Fresh},
	} {
		s := testSchedule(false)
		s.complete(c.last, 1)
		if c.overBudget {
			s.budgetRefused()
		}
		if kind, ok, _ := s.next(2, true, true); !ok || kind != c.want {
			t.Errorf("%s: got kind %v, %v, want %v", name, kind, ok, c.want)
		}
		if _, ok, _ := s.next(2, false, false); ok {
			t.Errorf("%s: fetches without room", name)
		}
	}
}

func TestFetchErrorDelaysOnlyItsKind(t *testing.T) {
	s := testSchedule(false)
	s.failed(s.begin(store.Due, share{}), 1)
	kind, ok, retryAt := s.next(2, true, true)
	if !ok || kind != store.Fresh || retryAt < 50*time.Millisecond {
		t.Fatalf("got kind %v, %v, retry at %v", kind, ok, retryAt)
	}
	if kind, ok, _ := s.next(retryAt, true, true); !ok || kind != store.Due {
		t.Fatalf("after the backoff: kind %v, %v", kind, ok)
	}
	f := s.begin(store.Due, share{})
	f.claim = &store.Claim{}
	if !s.succeeded(f, retryAt) {
		t.Error("the recovery was not reported")
	}
}

func TestClaimThatWaitsIsRepeatedAfterASettlement(t *testing.T) {
	s := testSchedule(true)
	s.complete(store.Claim{Kind: store.Fresh, Waits: true}, 1)
	if s.wants(store.Fresh) || !s.freshNeedsSettlement() {
		t.Fatal("it does not wait for a settlement")
	}
	if s.settlementCommitted(); !s.wants(store.Fresh) {
		t.Fatal("a settlement did not request it")
	}
	f := s.begin(store.Fresh, share{})
	s.settlementCommitted()
	f.claim = &store.Claim{Waits: true}
	if s.succeeded(f, 2); !s.wants(store.Fresh) {
		t.Error("a settlement during the fetch was missed")
	}
}

func TestDuePollIsFasterAfterRecords(t *testing.T) {
	const ms = time.Millisecond
	s := newFetchSchedule(&Config{DuePoll: 500 * ms}, false)
	for _, step := range []struct {
		records   int
		now, want time.Duration
	}{{0, 0, 500 * ms}, {1, 500 * ms, 50 * ms}, {0, 950 * ms, 50 * ms}, {0, 1000 * ms, 500 * ms}} {
		if got := s.dueInterval(&store.Claim{Records: make([]outrider.Record, step.records)}, step.now); got != step.want {
			t.Errorf("at %v: got %v, want %v", step.now, got, step.want)
		}
	}
}
