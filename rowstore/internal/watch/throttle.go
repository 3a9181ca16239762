package watch

import (
	"context"
	"database/sql"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// throttle postpones polls that are expensive for the database, and looks for new rows in between.
type throttle struct {
	o *state.Outbox

	polled         time.Time     // the end of the last poll
	took, lastTook time.Duration // the shorter of the last two polls, and the last one

	roundTrip time.Duration // of a statement that reads nothing
	measured  time.Time

	newest     sql.NullString
	nextNewest time.Time
}

// record records a poll that has just ended. One slow poll does not show a slow query.
func (t *throttle) record(began time.Time) {
	t.polled = time.Now()
	t.took, t.lastTook = min(t.polled.Sub(began), t.lastTook), t.polled.Sub(began)
}

// within reports whether the last poll ended less than pause ago.
func (t *throttle) within(pause time.Duration) bool {
	return time.Since(t.polled) < min(pause, maxPollGap)
}

// postpones reports whether the next poll must wait. Time on the network costs the database nothing.
func (t *throttle) postpones(ctx context.Context) bool {
	if t.within(pollPause*t.took) && time.Since(t.measured) > maxPollGap {
		t.measured = time.Now()
		if t.o.Background.Row(ctx, []any{new(int)}, `select 1`) == nil {
			t.roundTrip = time.Since(t.measured)
		}
	}
	return t.within(pollPause * (t.took - t.roundTrip))
}

// seesNewRow runs newestQuery, unless it has run too recently, and reports whether its result has changed.
func (t *throttle) seesNewRow(ctx context.Context) bool {
	query, began, before := newestQuery(t.o.Mapping), time.Now(), t.newest
	if query == `` || began.Before(t.nextNewest) {
		return false
	}
	err := t.o.Background.Row(ctx, []any{&t.newest}, query)
	t.nextNewest = time.Now().Add(min(pollPause*time.Since(began), maxPollGap))
	return err == nil && t.newest != before
}
