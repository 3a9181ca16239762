package relay

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/memstore"
)

// SQL stores register a relay when they renew it, so a renewal that ends after Leave would leave
// a stopped relay registered.
func TestLeaveDoesNotOverlapRenewal(t *testing.T) {
	t.Parallel()
	inWorld(t, memsink.Config{}, func(w *world) {
		r := w.start()
		time.Sleep(time.Second)
		var renewing, left atomic.Bool
		w.store.SetFaults(func(ctx context.Context, op memstore.Op) error {
			if op == memstore.OpRenew {
				renewing.Store(true)
				sleep(ctx, 100*time.Millisecond)
				renewing.Store(false)
				if left.Load() {
					t.Error("a renewal ended after Leave had begun")
				}
			}
			if op == memstore.OpLeave {
				left.Store(true)
			}
			return nil
		}, nil)
		for !renewing.Load() {
			time.Sleep(time.Millisecond)
		}
		r.end()
		if !left.Load() {
			t.Error("the relay did not deregister")
		}
	})
}
