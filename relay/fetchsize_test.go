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

// slowRowStore needs some time for each row that it claims.
type slowRowStore struct {
	*memstore.Store
	perRow, timeouts, largest atomic.Int64
}

type slowRowSession struct {
	store.Session
	store *slowRowStore
}

func (s *slowRowStore) Join(ctx context.Context, p store.JoinParams) (store.Session, error) {
	session, err := s.Store.Join(ctx, p)
	return slowRowSession{session, s}, err
}

func (s slowRowSession) Claim(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	c, err := s.Session.Claim(ctx, p)
	if err != nil {
		return nil, err
	}
	rows := int64(len(c.Records))
	sleep(ctx, time.Duration(rows*s.store.perRow.Load()))
	if ctx.Err() != nil {
		s.Forget(c)
		s.store.timeouts.Add(1)
		return nil, ctx.Err()
	}
	s.store.largest.Store(max(s.store.largest.Load(), rows))
	return c, nil
}

func TestClaimThatTimesOutIsRepeatedSmaller(t *testing.T) {
	const size = 500
	for _, perRow := range []time.Duration{40 * time.Millisecond, 400 * time.Millisecond} {
		inWorld(t, memsink.Config{}, func(w *world) {
			s := &slowRowStore{Store: w.store}
			s.perRow.Store(int64(perRow))
			keys := many(3*size, 100)
			ids := w.add(keys...)
			r := w.start(func(c *Config) { c.Store, c.MaxRecords = s, size })
			w.wait(len(ids), time.Minute+3*size*perRow)
			w.mustArriveInOrder(keys, ids, 0)
			if n := s.timeouts.Load(); n == 0 || n > 3 {
				w.t.Errorf("at %v a row, %d claims timed out", perRow, n)
			}

			s.perRow.Store(0)
			w.add(keys...)
			w.wait(2*len(ids), time.Minute)
			if n := s.largest.Load(); n != size {
				w.t.Errorf("after %v a row, claims recovered to %d events", perRow, n)
			}
			r.end()
		})
	}
}
