package tasks

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/ctxtime"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// releaseTimeout limits the wait for a rate that another worker has locked, because that worker can be frozen.
const releaseTimeout = time.Second

// sharedRates applies rate limits to all workers of a table, through {rates}.
type sharedRates struct {
	o    *state.Outbox
	used sharedMap[store.Rate, *sharedRate]
}

func (s *sharedRates) of(r store.Rate) *sharedRate {
	s.used.m.LoadOrStore(r, &sharedRate{o: s.o, name: r.Name, every: storekit.CeilMicros(r.Every)})
	return s.used.get(r)
}

// next returns the earliest start that all of some rates allow. It takes no lock.
func (s *sharedRates) next(t *state.Tx, rates []store.Rate) (earliest int64, _ error) {
	for _, r := range rates {
		var next, now int64
		err := t.Row([]any{&next, &now}, `select coalesce(max(next_at), 0), `+t.Now()+` from {rates} where source = ? and name = ?`, s.o.Source, r.Name)
		if err != nil {
			return 0, err
		}
		earliest = max(earliest, min(next, s.of(r).latest(now)))
	}
	return earliest, nil
}

// sharedRate is a row of {rates}, which has the time of the next start. Times are microseconds by the database's clock.
type sharedRate struct {
	o     *state.Outbox
	name  string
	every int64

	mu       sync.Mutex
	unused   periods // what this process has reserved, but has given to no task
	written  int64   // the time that this process has last written to the row
	lastType string  // the type for which it has last reserved a start

	returning sync.Mutex // orders the statements of release
}

// latest returns the latest time that a claim can write to the row.
func (r *sharedRate) latest(now int64) int64 { return now + claimAhead + r.every }

func (r *sharedRate) write(t *state.Tx, next int64) error {
	_, err := t.Exec(`update {rates} set next_at = ? where source = ? and name = ?`, next, r.o.Source, r.name)
	return err
}

// borrow removes the unused periods, so that no other claim or release can use them, and returns them with lastType.
func (r *sharedRate) borrow() (unused periods, lastType string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	unused, r.unused = r.unused, nil
	return unused, r.lastType
}

// keep adds unused periods, and forgets those that have ended.
func (r *sharedRate) keep(now int64, unused ...period) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unused = slices.DeleteFunc(r.unused.with(unused...), func(p period) bool { return p.to <= now })
}

// reserved records a committed claim. next is 0 if it has not written the row.
func (r *sharedRate) reserved(taskType string, next int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lastType = taskType; next > 0 {
		r.written = next
	}
}

// release returns the period of a task that has not started. The row moves back only if nobody has reserved a later start.
func (r *sharedRate) release(ctx context.Context, p period) {
	r.keep(0, p)
	r.returning.Lock()
	defer r.returning.Unlock()
	last, ok := r.takeLast()
	if !ok {
		return
	}
	_ = r.o.DB.Read(ctx, func(t *state.Tx) error { // after an error, only these starts are lost
		_, err := t.Exec(`update {rates} set next_at = ? where source = ? and name = ? and next_at = ?`, last.from, r.o.Source, r.name, last.to)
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

// reservation is the period of each rate that one task uses.
type reservation map[*sharedRate]period

// release returns the start of a task that has run no handler. Call it once, after the outcome has committed, so
// that other outcomes do not wait for the locks of rates.
func (v reservation) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(releaseTimeout))
	defer cancel()
	for rate, p := range v {
		rate.release(ctx, p)
	}
}

// rateClaim reserves the starts of one claim's tasks. Call its methods in the order of their declarations.
// Without rates, all tasks start at once.
type rateClaim struct {
	taskType string
	rates    []*sharedRate // the first can be shared with other types
	locks    []*rateLock

	calendar calendar
	readAt   time.Time // calendar.now, by the clock of this process
	written  []int64   // for each rate, once tasks have starts; 0 if its row is unchanged
}

// lock queues the queries that lock the rates until the transaction ends.
func (s *sharedRates) lock(t *state.Tx, p store.TakeParams) (*rateClaim, error) {
	c := &rateClaim{taskType: p.Type}
	for _, r := range p.Rates {
		lock := &rateLock{source: s.o.Source, name: r.Name}
		c.rates, c.locks = append(c.rates, s.of(r)), append(c.locks, lock)
		if err := lock.queue(t); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// plan returns the starts of up to n tasks, or else how long the rates allow none.
func (c *rateClaim) plan(t *state.Tx, n int) (starts []int64, wait time.Duration, _ error) {
	if len(c.rates) == 0 {
		c.readAt = time.Now()
		return make([]int64, n), 0, nil
	}
	for i, lock := range c.locks {
		if err := lock.check(t); err != nil {
			return nil, 0, err
		}
		if latest := c.rates[i].latest(lock.now); lock.next > latest { // it was written under a slower rate, or by another clock
			lock.next = latest
			if err := c.rates[i].write(t, latest); err != nil {
				return nil, 0, err
			}
		}
	}
	first := c.locks[0]
	unused, lastType := c.rates[0].borrow()
	c.readAt = first.readAt
	c.calendar = calendar{now: first.now, next: first.next, every: c.rates[0].every, unused: unused, aligned: lastType != c.taskType}
	for i, r := range c.rates[1:] {
		c.calendar.typeNext = max(c.calendar.typeNext, c.locks[i+1].next)
		c.calendar.typeEvery = max(c.calendar.typeEvery, r.every)
	}
	starts, micros := c.calendar.plan(n)
	return starts, time.Duration(micros) * time.Microsecond, nil
}

// reserve gives the first of the planned starts to some tasks.
func (c *rateClaim) reserve(t *state.Tx, claims []*claim, starts []int64) (err error) {
	if len(claims) == 0 || len(c.rates) == 0 {
		return nil
	}
	for i, claimed := range claims {
		claimed.reserved = reservation{c.rates[0]: c.calendar.take(starts[i])}
	}
	c.written = []int64{c.calendar.next}
	for i, r := range c.rates[1:] {
		p := period{to: c.locks[i+1].next}
		for j, claimed := range claims {
			p = period{p.to, starts[j] + r.every}
			claimed.reserved[r] = p
		}
		c.written = append(c.written, p.to)
	}
	for i, r := range c.rates {
		if c.written[i] == c.locks[i].next {
			c.written[i] = 0
		} else {
			err = errors.Join(err, r.write(t, c.written[i]))
		}
	}
	return err
}

// local converts a start to the clock of this process.
func (c *rateClaim) local(start int64) time.Time {
	return c.readAt.Add(time.Duration(start-c.calendar.now) * time.Microsecond)
}

// committed follows the commit. After an error, the unused periods are lost instead.
func (c *rateClaim) committed() {
	for i, next := range c.written {
		c.rates[i].reserved(c.taskType, next)
		c.rates[i].keep(c.calendar.now)
	}
	if len(c.calendar.unused) > 0 {
		c.rates[0].keep(c.calendar.now, c.calendar.unused...)
	}
}
