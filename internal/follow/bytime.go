package follow

import (
	"context"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/ops"
)

// maxWindowEvents bounds the memory of byTime.
const maxWindowEvents = 200_000

// byTime repeats a search over the window and emits what the previous search did
// not find. It serves unordered IDs, and filters that an old row can start to match.
type byTime struct {
	Config
	seen    map[eventKey]bool
	started bool
}

type eventKey struct{ row, destination string }

func newByTime(c Config, started bool) *byTime {
	c.Notify(fmt.Sprintf("following by creation time: rows that commit or start to match more than %s after their creation are not shown", c.Window))
	return &byTime{Config: c, started: started}
}

func (b *byTime) poll(ctx context.Context) error {
	seen := make(map[eventKey]bool, len(b.seen))
	var fresh []ops.Event
	err := b.pages(ctx, fmt.Sprintf("%s since:%s", b.Where, b.Window), func(events []ops.Event) error {
		for _, e := range events {
			key := eventKey{e.Row, e.Destination}
			if seen[key] = true; !b.seen[key] {
				fresh = append(fresh, e)
			}
		}
		if len(seen) > maxWindowEvents {
			return fmt.Errorf("%w: more than %d matches within %s; narrow the filter or the window", ops.ErrInvalid, maxWindowEvents, b.Window)
		}
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortStableFunc(fresh, func(x, y ops.Event) int { return x.CreatedAt.Compare(y.CreatedAt) })
	if !b.started {
		fresh = fresh[max(0, len(fresh)-b.Last):]
	}
	b.seen, b.started = seen, true
	return b.emitAll(fresh)
}
