package follow

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/ops"
)

var errUnavailable = errors.New("unavailable")

// table is a Source with short pages that records what a Follower reports.
type table struct {
	events           []ops.Event
	fail             func() bool
	emitted, notices []string
}

func (s *table) commit(row, eventType string) {
	s.events = append(s.events, ops.Event{Row: row, Type: eventType, State: "PENDING", CreatedAt: time.Now()})
	slices.SortFunc(s.events, func(a, b ops.Event) int { return filter.CompareRows(a.Row, b.Row) })
}

func (s *table) Events(_ context.Context, r ops.EventsRequest) (ops.EventPage, error) {
	if s.fail != nil && s.fail() {
		return ops.EventPage{}, errUnavailable
	}
	f, err := filter.Parse(r.Where)
	found := slices.DeleteFunc(slices.Clone(s.events), func(e ops.Event) bool { return !f.Match(new(e.Entry()), nil, time.Now()) })
	if r.Descending {
		slices.Reverse(found)
	}
	from, _ := strconv.Atoi(r.Cursor)
	if to := from + min(r.Limit, 5); to < len(found) {
		return ops.EventPage{Events: found[from:to], Next: strconv.Itoa(to)}, err
	}
	return ops.EventPage{Events: found[from:]}, err
}

func (s *table) follow(t *testing.T, where string) (poll func()) {
	t.Helper()
	parsed, err := filter.Parse(where)
	if err != nil {
		t.Fatal(err)
	}
	f := New(Config{
		Source: s, Where: parsed, Last: 1, Window: time.Hour,
		Emit:   func(e ops.Event) error { s.emitted = append(s.emitted, e.Row); return nil },
		Notify: func(text string) { s.notices = append(s.notices, text) },
	})
	poll = func() {
		if err := f.Poll(t.Context()); err != nil && !errors.Is(err, errUnavailable) {
			t.Fatal(err)
		}
	}
	poll()
	return poll
}

func TestEachCommitIsEmittedOnce(t *testing.T) {
	for seed := range uint64(30) {
		random, s := rand.New(rand.NewPCG(seed, 0)), &table{}
		poll := s.follow(t, "type:T0")
		s.fail = func() bool { return random.IntN(10) == 0 }
		var want []string
		for _, n := range random.Perm(60) {
			row := fmt.Sprintf([]string{"%d", "%d000", "text-%d"}[seed%3], n+1)
			if s.commit(row, fmt.Sprint("T", n%2)); n%2 == 0 {
				want = append(want, row)
			}
			if random.IntN(8) == 0 {
				poll()
			}
		}
		s.fail = nil
		poll()
		slices.Sort(want)
		if slices.Sort(s.emitted); !slices.Equal(s.emitted, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, s.emitted, want)
		}
	}
}

func TestAbandonedGapIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &table{}
		s.commit("1", "T")
		s.commit("5", "T")
		poll := s.follow(t, "")
		time.Sleep(time.Hour)
		s.commit("2", "T")
		poll()
		poll()
		if !slices.Equal(s.emitted, []string{"5", "2"}) || len(s.notices) != 1 || !strings.Contains(s.notices[0], "3..4") {
			t.Fatalf("emitted %v with the notices %q", s.emitted, s.notices)
		}
	})
}

func TestRowIsEmittedWhenItStartsToMatch(t *testing.T) {
	s := &table{}
	s.commit("1", "T")
	poll := s.follow(t, "state:failed")
	s.events[0].State = "FAILED"
	poll()
	poll()
	if !slices.Equal(s.emitted, []string{"1"}) {
		t.Fatalf("emitted %v", s.emitted)
	}
}
