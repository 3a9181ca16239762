package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/store"
)

// previewingStore gives the sessions of a memstore the method Preview. It counts their calls.
type previewingStore struct {
	*memstore.Store
	w *world

	failing     atomic.Bool  // previews return an error
	renewalTime atomic.Int64 // the duration of a renewal

	calls, commits atomic.Int64

	mu     sync.Mutex
	events []outrider.Record // all that add has committed
}

type previewingSession struct {
	store.Session
	store.Merger
	st        *previewingStore
	previewed int // the number of events so far, or -1 before the first preview
}

func (s *previewingStore) Join(ctx context.Context, p store.JoinParams) (store.Session, error) {
	session, err := s.Store.Join(ctx, p)
	if err != nil {
		return nil, err
	}
	return &previewingSession{session, session.(store.Merger), s, -1}, nil
}

func (s *previewingSession) Preview(_ context.Context, limit int) (p store.Preview, _ error) {
	s.st.calls.Add(1)
	if s.st.failing.Load() {
		return p, errors.New("no preview")
	}
	s.st.mu.Lock()
	defer s.st.mu.Unlock()
	if s.previewed >= 0 && len(s.st.events)-s.previewed <= limit {
		p = store.Preview{Complete: true, Events: slices.Clone(s.st.events[s.previewed:])}
	}
	s.previewed = len(s.st.events)
	return p, nil
}

// Advance leaves the work to Claim and Commit.
func (*previewingSession) Advance(context.Context, store.ClaimParams, []store.Settlement) (*store.Claim, error) {
	return nil, nil
}

func (s *previewingSession) Claim(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	s.st.calls.Add(1)
	return s.Session.Claim(ctx, p)
}

func (s *previewingSession) Commit(ctx context.Context, p store.CommitParams) error {
	s.st.calls.Add(1)
	s.st.commits.Add(1)
	return s.Session.Commit(ctx, p)
}

func (s *previewingSession) Renew(ctx context.Context, leases []store.Lease) (store.Renewal, error) {
	s.st.calls.Add(1)
	renewal, err := s.Session.Renew(ctx, leases)
	sleep(ctx, time.Duration(s.st.renewalTime.Load()))
	return renewal, err
}

// add commits n events for a listener, all with the same key. It returns when the relays are idle.
func (s *previewingStore) add(listener, n int) {
	s.w.t.Helper()
	tx := s.Begin()
	event := outrider.Event{AggregateType: "order", AggregateID: "1", Type: fmt.Sprint("T", listener), Payload: []byte("{}")}
	records, err := tx.Add(slices.Repeat([]outrider.Event{event}, n)...)
	s.mu.Lock()
	err = errors.Join(err, tx.Commit())
	for _, rec := range records {
		rec.Row = fmt.Sprint(len(s.events) + 1)
		s.events = append(s.events, rec)
	}
	s.mu.Unlock()
	if err != nil {
		s.w.t.Fatal(err)
	}
	synctest.Wait()
}

// listen starts a relay with n destinations, each of which selects one type.
func (s *previewingStore) listen(n int, change ...func(*Config)) *running {
	s.w.t.Helper()
	listeners := func(c *Config) {
		c.Store, c.Destinations = s, nil
		for i := range n {
			c.Destinations = append(c.Destinations, Destination{Name: fmt.Sprint("listener", i), Sink: s.w.sink, Select: s.match(fmt.Sprint("type:T", i))})
		}
	}
	r := s.w.start(append([]func(*Config){listeners}, change...)...)
	time.Sleep(10 * time.Millisecond)
	return r
}

func (s *previewingStore) match(text string) route.Match {
	s.w.t.Helper()
	match, err := route.ParseMatch(text)
	if err != nil {
		s.w.t.Fatal(err)
	}
	return match
}

// expect checks the number of messages so far, and the sum of the destinations' pending events.
func (s *previewingStore) expect(sent int, pending int64) {
	s.w.t.Helper()
	synctest.Wait()
	status, err := s.Status(context.Background())
	if err != nil {
		s.w.t.Fatal(err)
	}
	var sum int64
	for _, d := range status.Destinations {
		sum += d.Pending.N
	}
	if got := len(s.w.sink.Messages()); got != sent || sum != pending {
		s.w.t.Errorf("%d events were sent and %d are pending, want %d and %d", got, sum, sent, pending)
	}
}

func withPreviews(t *testing.T, f func(s *previewingStore)) {
	t.Helper()
	inWorld(t, memsink.Config{}, func(w *world) { f(&previewingStore{Store: w.store, w: w}) })
}

func TestTwentyListenersCostAtMostThriceAsMuchAsOne(t *testing.T) {
	const events = 200
	measure := func(listeners, busy int) (calls, commits int64) {
		withPreviews(t, func(s *previewingStore) {
			s.listen(listeners)
			s.calls.Store(0)
			for i := range events {
				s.add(i%busy, 1)
				if sent := len(s.w.sink.Messages()); sent != i+1 {
					s.w.t.Fatalf("%d of %d events were sent without delay", sent, i+1)
				}
				time.Sleep(55 * time.Millisecond)
			}
			calls, commits = s.calls.Load(), s.commits.Load()
		})
		return calls, commits
	}
	oneCalls, oneCommits := measure(1, 1)
	for _, busy := range []int{1, 20} {
		calls, commits := measure(20, busy)
		t.Logf("%d busy: %d calls and %d commits; with one listener, %d and %d", busy, calls, commits, oneCalls, oneCommits)
		// Unlike a real store's, these calls do not include the insert and the watcher's polls.
		const otherStatements = 4 * events
		if calls+otherStatements > 3*(oneCalls+otherStatements) || commits > 3*oneCommits {
			t.Errorf("20 listeners, of which %d are busy, cost more than three times as much as one", busy)
		}
	}
}

func TestPostponedExclusionsAreRecorded(t *testing.T) {
	for name, c := range map[string]struct {
		act  func(*previewingStore, *running)
		sent int
	}{
		"after a second": {func(*previewingStore, *running) { time.Sleep(maxPostponement) }, 1},
		"at shutdown":    {func(_ *previewingStore, r *running) { r.end() }, 1},
		"with many more": {func(s *previewingStore, _ *running) { s.add(0, maxPostponedEvents-1) }, maxPostponedEvents},
		"above the limit of a preview": {func(s *previewingStore, _ *running) {
			s.add(0, maxPreviewEvents+1)
		}, maxPreviewEvents + 2},
		"if previews fail": {func(s *previewingStore, _ *running) {
			s.failing.Store(true)
			s.add(1, 1)
		}, 2},
		"after a pause": {func(s *previewingStore, r *running) {
			r.SetPaused([]string{"listener1"})
			time.Sleep(2 * maxPostponement)
			s.expect(1, 1)
			r.SetPaused(nil)
		}, 1},
		"by the next owner": {func(s *previewingStore, r *running) {
			r.SetPaused([]string{"listener1", "listener2"})
			r.end()
			s.expect(1, 2)
			s.listen(3)
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			withPreviews(t, func(s *previewingStore) {
				r := s.listen(3, unhurried)
				s.add(0, 1)
				s.expect(1, 2)
				c.act(s, r)
				time.Sleep(lingerSteady)
				s.expect(c.sent, 0)
			})
		})
	}
}

func TestShortDuePollShortensThePostponement(t *testing.T) {
	withPreviews(t, func(s *previewingStore) {
		s.listen(2, func(c *Config) { c.DuePoll = 20 * time.Millisecond })
		s.add(0, 1)
		time.Sleep(40 * time.Millisecond)
		s.expect(1, 0)
	})
}

func TestDestinationWithoutSelectDoesNotWaitForPreviews(t *testing.T) {
	withPreviews(t, func(s *previewingStore) {
		s.listen(3, func(c *Config) { c.Destinations[2].Select = route.Match{} })
		s.add(7, 1)
		s.expect(1, 2)
	})
}

func TestPreviewedExclusionsNeedNoFurtherRenewal(t *testing.T) {
	withPreviews(t, func(s *previewingStore) {
		s.listen(2, unhurried)
		s.renewalTime.Store(int64(10 * time.Millisecond))
		s.add(0, 1)
		time.Sleep(10 * time.Millisecond)
		s.add(1, 1)
		s.expect(2, 1)
	})
}

// The first relay learns of its rival only from the renewal that the preview requests.
func TestPostponedReadExcludesNoEventOfARival(t *testing.T) {
	withPreviews(t, func(s *previewingStore) {
		s.listen(2, unhurried)
		s.listen(2, unhurried, func(c *Config) { c.Destinations[0].Select = s.match("type:T0,T9") })
		s.renewalTime.Store(int64(10 * time.Millisecond))
		s.add(9, 1)
		s.add(0, 1)
		s.w.wait(2, 10*time.Minute)
		if first := s.w.sink.Messages()[0]; first.Type != "T9" {
			s.w.t.Errorf("%s has overtaken the rival's event", first.Type)
		}
	})
}
