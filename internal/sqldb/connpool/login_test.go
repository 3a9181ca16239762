package connpool

import (
	"context"
	"errors"
	"testing"
	"time"
)

var errQueued = errors.New("the login is queued")

func TestCallerOfAQueuedLoginTakesAnIdleConnection(t *testing.T) {
	t.Parallel()
	for _, class := range []Class{Delivery, Background, Renewal, Dedicated} {
		withPool(t, 6, func(f fixture) {
			held := f.take(f.client(Delivery, "events"), 2)
			f.server.queues.Store(true)
			time.AfterFunc(200*time.Millisecond, held[0].Release)
			if got := f.take(f.client(class, "tasks"), 1); len(got) != 1 || got[0].Conn != held[0].Conn {
				f.Errorf("class %d did not get the idle connection", class)
			}
		})
	}
}

func TestDedicatedCallerLeavesTheLastConnection(t *testing.T) {
	t.Parallel()
	withPool(t, 6, func(f fixture) {
		c := f.client(Delivery, "")
		f.take(c, 1)[0].Release()
		f.server.queues.Store(true)
		ctx, cancel := context.WithTimeout(As(f.Context(), Dedicated), time.Second)
		defer cancel()
		if _, err := c.Acquire(ctx); !errors.Is(err, errQueued) || !errors.Is(err, context.DeadlineExceeded) || !c.Refusal().At.IsZero() {
			f.Errorf("error = %v, refusal = %+v; want the login's timeout", err, c.Refusal())
		}
	})
}
