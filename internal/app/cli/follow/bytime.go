package follow

import (
	"context"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// maxWindowEvents bounds the memory of byTime.
const maxWindowEvents = 200_000

// byTime repeats a search over the window and emits what the previous search did
// not find. It serves unordered IDs, and filters that an old row can start to match.
type byTime struct {
	Config
	seen    map[eventKey]bool
	started bool

	// A search by time reads all finished events, unless row IDs bound it.
	bounded  bool
	firstRow int64 // no row before it can be in the window; 0: unknown
}

// rowMargin is how far a row's ID can be below that of a row that was created earlier.
const rowMargin = 10_000

type eventKey struct{ row, destination string }

func newByTime(c Config, started, numericIDs bool) *byTime {
	c.Notify(fmt.Sprintf("following by creation time: rows that commit or start to match more than %s after their creation are not shown", c.Window))
	finished := slices.ContainsFunc(c.Where.States(), func(s store.State) bool { return s == store.Published || s == store.Excluded })
	return &byTime{Config: c, started: started, bounded: numericIDs && finished}
}

// window returns the filter for the rows in the window.
func (b *byTime) window() string {
	if b.firstRow <= 0 {
		return fmt.Sprintf("since:%s", b.Window)
	}
	return fmt.Sprintf("since:%s row:%d..", b.Window, b.firstRow)
}

// advance moves firstRow toward the oldest row in the window, or the last row if there is none.
func (b *byTime) advance(ctx context.Context) error {
	last, err := b.Source.Events(ctx, ops.EventsRequest{Descending: true, Limit: 1})
	var oldest ops.EventPage
	for more := err == nil; more; more = err == nil && len(oldest.Events) == 0 && oldest.Next != "" {
		oldest, err = b.Source.Events(ctx, ops.EventsRequest{Where: b.window(), Cursor: oldest.Next, Limit: 1})
	}
	if err != nil {
		return err
	}
	rows, err := rowNumbers(slices.Concat(oldest.Events, last.Events))
	if len(rows) > 0 {
		b.firstRow = max(b.firstRow, rows[0]-rowMargin)
	}
	return err
}

func (b *byTime) poll(ctx context.Context) error {
	if b.bounded {
		if err := b.advance(ctx); err != nil {
			return err
		}
	}
	seen := make(map[eventKey]bool, len(b.seen))
	var fresh []ops.Event
	err := b.pages(ctx, b.Where.String()+" "+b.window(), func(events []ops.Event) error {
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
