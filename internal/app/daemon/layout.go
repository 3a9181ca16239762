package daemon

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/relay"
)

const (
	// layoutPoll is the interval at which a relay that cannot work checks for a conversion.
	layoutPoll = 500 * time.Millisecond
	// restartPause is the interval between attempts to restart on the stream layout.
	restartPause = 5 * time.Second
)

// watchLayout sends to converted when a MySQL outbox that s has opened with the row layout has
// the stream layout. It queries the database only while the relay fails or has no lease, which a
// conversion causes.
func (s *source) watchLayout(ctx context.Context, converted chan<- struct{}) {
	hasLease := func(d relay.DestinationHealth) bool { return d.Leases > 0 }
	for ctxtime.Sleep(ctx, layoutPoll) {
		h, _ := s.stands()
		if !s.rowLayout.Load() || h.StoreError == "" && slices.ContainsFunc(h.Destinations, hasLease) {
			continue
		}
		if layout, err := drivers.ReadLayout(ctx, s.conf); err != nil || layout != migrate.StreamLayout {
			continue // the relay reports an unavailable database
		}
		select {
		case converted <- struct{}{}:
			ctxtime.Sleep(ctx, restartPause)
		case <-ctx.Done():
		}
	}
}
