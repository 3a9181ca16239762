package task

import (
	"context"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// lateQueue returns each task only after its claim has expired, as when the
// process was paused.
type lateQueue struct{ *queue }

func (q lateQueue) Take(ctx context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	results, err := q.queue.Take(ctx, p)
	if t := results[0].Tasks; len(t) > 0 {
		time.Sleep(time.Until(t[0].Until))
	}
	return results, err
}

func TestHandlerDoesNotStartAfterClaimExpiry(t *testing.T) {
	q := &queue{}
	q.add("a")
	runFor(t, q, 5*time.Minute, func(context.Context, *store.Task) error {
		t.Error("the handler started after the claim had expired")
		return nil
	}, func(c *Config) { c.Tasks = lateQueue{q} })
	q.want(t, "a PENDING 0")
}
