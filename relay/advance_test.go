package relay

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/store"
)

// advancingStore gives the sessions of a memstore the method Advance.
type advancingStore struct {
	*memstore.Store
	declineEvery int64       // 0: never
	locked       atomic.Bool // reads of new events wait

	advances, freshClaims, commits atomic.Int64 // calls by the relay
}

type advancingSession struct {
	store.Session
	store.Merger
	st *advancingStore
}

func (s *advancingStore) Join(ctx context.Context, p store.JoinParams) (store.Session, error) {
	session, err := s.Store.Join(ctx, p)
	if err != nil {
		return nil, err
	}
	return &advancingSession{session, session.(store.Merger), s}, nil
}

func (s *advancingSession) claim(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	if p.Kind == store.Fresh && s.st.locked.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	c, err := s.Session.Claim(ctx, p)
	if err == nil {
		c.Steady = p.Kind == store.Fresh && !c.More && !c.Waits && !c.Exclusive
	}
	return c, err
}

func (s *advancingSession) Claim(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	if p.Kind == store.Fresh {
		s.st.freshClaims.Add(1)
	}
	return s.claim(ctx, p)
}

func (s *advancingSession) Commit(ctx context.Context, p store.CommitParams) error {
	s.st.commits.Add(1)
	return s.Session.Commit(ctx, p)
}

func (s *advancingSession) Advance(ctx context.Context, p store.ClaimParams, settle []store.Settlement) (*store.Claim, error) {
	n := s.st.advances.Add(1)
	c, err := s.claim(ctx, p)
	if err != nil {
		return nil, err
	}
	if c.Exclusive || len(c.Records) == 0 || s.st.declineEvery > 0 && n%s.st.declineEvery == 0 {
		s.Forget(c)
		return nil, nil
	}
	for commit := (store.CommitParams{Lease: p.Lease, Settle: settle, Start: []*store.Claim{c}}); ; time.Sleep(time.Millisecond) {
		if err := s.Session.Commit(ctx, commit); err == nil || errors.Is(err, store.ErrFenced) || ctx.Err() != nil {
			return c, err
		}
	}
}

// Preview never has the events, so every destination claims.
func (*advancingSession) Preview(context.Context, int) (store.Preview, error) {
	return store.Preview{}, nil
}

func TestSteadyLoadNeedsOneCallPerBatch(t *testing.T) {
	for declineEvery, separate := range map[int64]int64{0: 0, 1: 20} {
		inWorld(t, memsink.Config{}, func(w *world) {
			s := &advancingStore{Store: w.store, declineEvery: declineEvery}
			r := w.start(unhurried, func(c *Config) { c.Store = s })
			var ids []string
			load := func(n int) [3]int64 {
				for range n {
					ids = append(ids, w.add("k")...)
					time.Sleep(10 * time.Millisecond)
				}
				return [3]int64{s.advances.Swap(0), s.freshClaims.Swap(0), s.commits.Swap(0)}
			}
			load(50)
			if got, want := load(20), [3]int64{20, separate, separate}; got != want {
				w.t.Errorf("calls of Advance, Claim and Commit: %v, want %v", got, want)
			}
			r.end()
			w.mustBe(store.Published, ids...)
		})
	}
}

func TestShutdownSettlesWhileAReadIsBlocked(t *testing.T) {
	inWorld(t, memsink.Config{}, func(w *world) {
		s := &advancingStore{Store: w.store}
		r := w.start(unhurried, func(c *Config) { c.Store = s })
		var ids []string
		for range 50 {
			ids = append(ids, w.add("k")...)
			time.Sleep(10 * time.Millisecond)
		}
		s.locked.Store(true)
		w.add("k")
		time.Sleep(10 * time.Millisecond)
		r.end()
		w.mustBe(store.Published, ids...)
	})
}
