package relay

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/sink"
)

// Behind a busy transaction pooler, a renewal takes longer than Grace.
func TestSlowRenewalsSufficeWithoutLiveTakeOver(t *testing.T) {
	t.Parallel()
	inWorld(t, memsink.Config{}, func(w *world) {
		w.store = memstore.New(memstore.Config{NoLiveTakeOver: true})
		r := w.start()
		w.add("a")
		w.wait(1, time.Second)
		w.store.SetFaults(func(ctx context.Context, op memstore.Op) error {
			if op == memstore.OpRenew {
				sleep(ctx, 3*time.Second)
			}
			return ctx.Err()
		}, nil)
		for sent := 2; sent < 30; sent++ {
			time.Sleep(time.Second)
			w.add("a")
			w.wait(sent, time.Second)
			if h := r.Health(); !h.Ready() || h.StoreError != "" {
				t.Fatalf("health: %+v", h)
			}
		}
		w.store.SetFaults(nil, nil)
		r.end()
	})
}

func TestRelayStopsBeforeExpiryWithoutLiveTakeOver(t *testing.T) {
	t.Parallel()
	inWorld(t, memsink.Config{}, func(w *world) {
		w.store = memstore.New(memstore.Config{NoLiveTakeOver: true})
		r := w.start()
		w.add("a")
		w.wait(1, time.Second)
		w.store.SetFaults(func(_ context.Context, op memstore.Op) error {
			if op == memstore.OpRenew {
				return errors.New("no connection")
			}
			return nil
		}, nil)
		time.Sleep(r.cfg.LeaseTTL * 6 / 10)
		w.add("a")
		time.Sleep(2 * time.Second)
		if h := r.Health(); w.sink.Len() != 1 || !h.Starved {
			t.Errorf("sent %d messages, want 1; health: %+v", w.sink.Len(), h)
		}
		w.store.SetFaults(nil, nil)
		w.wait(2, time.Second)
		r.end()
	})
}

func TestRenewalsThatAreTooSlowNameTheSetting(t *testing.T) {
	t.Parallel()
	inWorld(t, memsink.Config{}, func(w *world) {
		r := w.start()
		w.store.SetFaults(func(ctx context.Context, op memstore.Op) error {
			if op == memstore.OpRenew {
				sleep(ctx, r.cfg.Grace*3/2)
			}
			return ctx.Err()
		}, nil)
		time.Sleep(7 * r.cfg.Grace)
		w.add("a")
		for range 10 { // no further renewal times out
			time.Sleep(r.cfg.Grace)
			if h := r.Health(); h.RenewalLimit != "relay.grace: 1s" || h.StoreError != "" || w.sink.Len() > 0 {
				t.Fatalf("sent %d messages; health: %+v", w.sink.Len(), h)
			}
		}
		w.store.SetFaults(nil, nil)
		w.wait(1, 3*time.Second)
		if limit := r.Health().RenewalLimit; limit != "" {
			t.Errorf("after a quick renewal, the limit is still %q", limit)
		}
		r.end()
	})
}

func TestRequestsEndBeforeALockedLeaseExpires(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	var canceled atomic.Bool
	inWorld(t, memsink.Config{NoOrderInFlight: true, Decide: func(ctx context.Context, _ sink.Message) sink.Result {
		if requests.Add(1) > 1 {
			return memsink.Deliver
		}
		<-ctx.Done()
		canceled.Store(true)
		return answer(sink.Unknown, sink.ClassStopped)
	}}, func(w *world) {
		s := &cutOffStore{Store: w.store}
		w.add("hangs")
		r := w.start(func(c *Config) { c.Store, c.LeaseTTL = s, 15*time.Second })
		time.Sleep(time.Second)
		s.expiry.Store(new(time.Now().Add(10 * time.Second)))
		time.Sleep(8 * time.Second)
		w.add("in time")
		time.Sleep(1100 * time.Millisecond)
		w.add("too late")
		early := canceled.Load()
		time.Sleep(901 * time.Millisecond)
		if early || !canceled.Load() || requests.Load() != 2 {
			t.Errorf("%d requests, want 2; canceled before the expiry: %v, and at it: %v", requests.Load(), early, canceled.Load())
		}
		s.expiry.Store(nil)
		w.wait(3, time.Minute)
		r.end()
	})
}
