package relay

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/store"
)

// staleStore refuses every third commit that starts a claim.
type staleStore struct {
	*memstore.Store
	starts, refusedSettlements atomic.Int64
}

func (s *staleStore) Join(ctx context.Context, p store.JoinParams) (store.Session, error) {
	session, err := s.Store.Join(ctx, p)
	return staleSession{session, s}, err
}

type staleSession struct {
	store.Session
	store *staleStore
}

func (s staleSession) Commit(ctx context.Context, p store.CommitParams) error {
	sleep(ctx, 3*time.Millisecond) // the next fetch overlaps the commit
	if len(p.Start) == 0 || s.store.starts.Add(1)%3 != 0 {
		return s.Session.Commit(ctx, p)
	}
	s.store.refusedSettlements.Add(int64(len(p.Settle)))
	return store.ErrStaleClaim
}

func TestStaleClaimsAreClaimedAgainInOrder(t *testing.T) {
	t.Parallel()
	inWorld(t, memsink.Config{}, func(w *world) {
		s := &staleStore{Store: w.store}
		r := w.start(unhurried, func(c *Config) { c.Store = s })
		keys := many(300, 3)
		var ids []string
		for _, key := range keys {
			ids = append(ids, w.add(key)...)
			time.Sleep(2 * time.Millisecond)
		}
		w.wait(len(ids), time.Second) // sooner than any poll
		r.end()
		w.mustArriveInOrder(keys, ids, 0)
		w.mustBe(store.Published, ids...)
		if s.refusedSettlements.Load() == 0 {
			t.Error("no refused commit had a settlement")
		}
	})
}
