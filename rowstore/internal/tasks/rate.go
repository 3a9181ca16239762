package tasks

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// releaseTimeout limits the wait for a rate that another worker has locked, because that worker can be frozen.
const releaseTimeout = time.Second

// sharedRate is a row of {rates}, which has the time of the next start. Times are microseconds by the database's clock.
type sharedRate struct {
	o     *state.Outbox
	name  string
	every int64

	mu      sync.Mutex
	unused  periods // what this process has reserved, but has given to no task
	written int64   // the time that this process has last written to the row
	// owners has the type for which it has last reserved a start, and the higher ones. These need not leave room for that type.
	owners []string

	returning sync.Mutex // orders the statements of release
}

// borrow removes the unused periods, so that no other claim or release can use them, and returns them with the owners.
func (r *sharedRate) borrow() (unused periods, owners []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	unused, r.unused = r.unused, nil
	return unused, r.owners
}

// keep adds unused periods, and forgets those that have ended.
func (r *sharedRate) keep(now int64, unused ...period) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unused = slices.DeleteFunc(r.unused.with(unused...), func(p period) bool { return p.to <= now })
}

// reserved records a committed claim. next is 0 if it has not written the row.
func (r *sharedRate) reserved(owners []string, next int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.owners = owners; next > 0 {
		r.written = next
	}
}

// release returns the period of a task that has not started. The row moves back only if nobody has reserved a later start.
func (r *sharedRate) release(ctx context.Context, p period) {
	r.keep(0, p)
	r.returning.Lock()
	defer r.returning.Unlock()
	if last, ok := r.takeLast(); ok {
		moveBack(ctx, r.o, r.o.Source, r.name, last)
	}
}

// moveBack returns a period to a row of {rates} that ends with it. After an error, only these starts are lost.
func moveBack(ctx context.Context, o *state.Outbox, source, name string, p period) {
	_ = o.DB.Read(ctx, func(t *state.Tx) error {
		_, err := t.Exec(`update {rates} set next_at = ? where source = ? and name = ? and next_at = ?`, p.from, source, name, p.to)
		return err
	})
}

// takeLast removes the last unused period, unless this process has reserved a later start.
func (r *sharedRate) takeLast() (last period, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := len(r.unused) - 1
	if n < 0 || r.unused[n].to != r.written {
		return period{}, false
	}
	last, r.unused = r.unused[n], r.unused[:n]
	r.written = last.from
	return last, true
}

// reservation returns the periods of the rates that one task uses.
type reservation []func(context.Context)

// release returns the start of a task that has run no handler. Call it once, after the outcome has committed, so
// that other outcomes do not wait for the locks of rates.
func (v reservation) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(releaseTimeout))
	defer cancel()
	for _, release := range v {
		release(ctx)
	}
}
