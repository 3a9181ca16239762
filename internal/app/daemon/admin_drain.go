package daemon

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// drainTimeout is how long requests can continue after their daemon has stopped.
const drainTimeout = 5 * time.Second

// drainer ends a handler's requests before their database connections are closed.
type drainer struct {
	next    http.Handler
	active  atomic.Int64
	drained chan struct{}
}

func newDrainer(next http.Handler) *drainer {
	return &drainer{next: next, drained: make(chan struct{})}
}

func (d *drainer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d.active.Add(1)
	defer d.active.Add(-1)
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	go func() {
		select {
		case <-d.drained:
			cancel()
		case <-ctx.Done():
		}
	}()
	d.next.ServeHTTP(w, r.WithContext(ctx))
}

func (d *drainer) drain(ctx context.Context) error {
	defer close(d.drained)
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(drainTimeout))
	defer cancel()
	for d.active.Load() > 0 && ctx.Err() == nil {
		ctxtime.Sleep(ctx, watchEvery)
	}
	return nil
}
