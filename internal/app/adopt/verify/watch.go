package verify

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/storekit/observed"
	"github.com/outrider-dev/outrider/rowstore"
)

// These limits bound the memory of a verification and the load on the database.
const (
	// MaxRows is the largest number of new rows that are compared.
	MaxRows      = messages.MaxRows - maxExisting
	maxExisting  = 500
	maxWitnesses = 2000
	maxBytes     = 32 << 20
	readBatch    = 100
	// restFactor is the ratio between the pause after a task and the time that the task took.
	restFactor = 9
)

// task is a periodic query.
type task struct {
	interval time.Duration
	run      func(context.Context) error
	next     time.Time
}

// watcher finds rows and follows them until the publisher has finished them.
type watcher struct {
	table  *rowstore.Observer
	newest newestRows
	tasks  []*task

	rows   []*history // in the order in which they were found
	byID   map[string]*history
	counts map[origin]int
	bytes  int
	// phase is the origin of the rows that are found now.
	phase       origin
	lastWitness time.Time
}

func startWatcher(ctx context.Context, table *rowstore.Observer) (*watcher, error) {
	w := &watcher{table: table, newest: newestRows{list: table.Newest, ranked: table.Recency != ""}, byID: map[string]*history{}, counts: map[origin]int{}}
	w.tasks = []*task{
		{interval: 10 * time.Millisecond, run: func(ctx context.Context) error { return w.findNew(ctx, false) }},
		{interval: time.Second, run: func(ctx context.Context) error { return w.findNew(ctx, true) }},
		{interval: 25 * time.Millisecond, run: func(ctx context.Context) error { return w.follow(ctx, true) }},
		{interval: 250 * time.Millisecond, run: func(ctx context.Context) error { return w.follow(ctx, false) }},
	}
	ids, err := w.newest.start(ctx)
	if err == nil && table.Table.Delivered != "note" { // with note, the publisher's progress is not in the table
		w.tasks = append(w.tasks, &task{interval: 50 * time.Millisecond, run: w.findDue})
		err = w.findExisting(ctx, ids[:min(len(ids), maxExisting/2)])
	}
	w.phase = created
	return w, err
}

// findExisting follows the first due rows, and those of some other rows that are not delivered.
func (w *watcher) findExisting(ctx context.Context, ids []string) error {
	if err := w.findDue(ctx); err != nil {
		return err
	}
	found, err := w.table.Read(ctx, ids, false)
	if err != nil {
		return err
	}
	var unfinished []string
	for _, o := range found {
		if o.State != observed.Delivered {
			unfinished = append(unfinished, o.Record.Row)
		}
	}
	return w.admit(ctx, unfinished, existing)
}

// step runs the tasks that are due, and returns the time of the next one.
func (w *watcher) step(ctx context.Context) (next time.Time, err error) {
	for _, t := range w.tasks {
		if began := time.Now(); !began.Before(t.next) {
			if err := t.run(ctx); err != nil {
				return next, err
			}
			t.next = time.Now().Add(max(t.interval, restFactor*time.Since(began)))
		}
	}
	return slices.MinFunc(w.tasks, func(a, b *task) int { return a.next.Compare(b.next) }).next, nil
}

func (w *watcher) findNew(ctx context.Context, long bool) error {
	ids, err := w.newest.poll(ctx, long)
	if err != nil {
		return err
	}
	return w.admit(ctx, ids, w.phase)
}

// findAll finds the rows that have been committed since the last search.
func (w *watcher) findAll(ctx context.Context) error {
	if err := w.findNew(ctx, true); err != nil || w.table.Table.Delivered == "note" {
		return err
	}
	return w.findDue(ctx)
}

// findDue finds the due rows that the list of the newest rows omits.
func (w *watcher) findDue(ctx context.Context) error {
	ids, err := w.table.Due(ctx, maxExisting/2)
	if err != nil {
		return err
	}
	if w.phase == existing {
		return w.admit(ctx, ids, existing)
	}
	// A row that is not among the newest is old, unless the list of the newest is only a sample.
	var old, fresh []string
	for _, id := range ids {
		switch unknown := !w.newest.known[id]; {
		case unknown && (w.newest.complete || len(ids) < maxExisting/2):
			fresh = append(fresh, id)
		default:
			old = append(old, id)
		}
	}
	if err := w.admit(ctx, fresh, w.phase); err != nil || w.phase == witness {
		return err
	}
	return w.admit(ctx, old, existing)
}

// full reports whether no more rows can be compared.
func (w *watcher) full() bool { return w.counts[created] >= MaxRows || w.bytes >= maxBytes }

// room returns the number of rows of an origin that can be added now.
func (w *watcher) room(from origin) int {
	switch {
	case from == witness && time.Since(w.lastWitness) < 100*time.Millisecond:
		return 0
	case from == witness:
		return min(3, maxWitnesses-w.counts[witness])
	case from == existing && w.bytes < maxBytes/2:
		return maxExisting - w.counts[existing]
	case from == created && !w.full():
		return MaxRows - w.counts[created]
	}
	return 0
}

// admit starts to follow those of some rows that are not yet followed.
func (w *watcher) admit(ctx context.Context, ids []string, from origin) error {
	ids = slices.DeleteFunc(ids, func(id string) bool { return w.byID[id] != nil })
	if from == witness {
		slices.Reverse(ids) // the newest are the most likely to be pending
	}
	for len(ids) > 0 && w.room(from) > 0 {
		n := min(len(ids), w.room(from), readBatch)
		found, err := w.table.Read(ctx, ids[:n], from != witness)
		if err != nil {
			return err
		}
		ids = ids[n:]
		now := time.Now()
		for _, o := range found {
			w.bytes += o.Record.Size()
			for _, value := range o.Values {
				w.bytes += len(value)
			}
			h := newHistory(&o, from, now)
			w.rows, w.byID[h.id] = append(w.rows, h), h
			w.counts[from]++
		}
		if from == witness {
			w.lastWitness = now
		}
	}
	return nil
}

// follow reads the open rows again that have changed recently, or the other open rows.
func (w *watcher) follow(ctx context.Context, recent bool) error {
	return w.reread(ctx, filter(w.rows, func(h *history) bool { return !h.closed() && recent == (time.Since(h.changed) < time.Second) }))
}

func (w *watcher) reread(ctx context.Context, open []*history) error {
	for batch := range slices.Chunk(open, 5*readBatch) {
		found, err := w.read(ctx, batch, false)
		if err != nil {
			return err
		}
		now := time.Now()
		edited := filter(batch, func(h *history) bool {
			return h.update(found[h.id], now) && h.origin != witness && !h.deleted && isPending(h.last)
		})
		for batch := range slices.Chunk(edited, readBatch) {
			if found, err = w.read(ctx, batch, true); err != nil {
				return err
			}
			for id, o := range found {
				if isPending(o) {
					w.byID[id].content = o.Content
				}
			}
		}
	}
	return nil
}

// refresh reads all open rows again, so that no row is judged by an outdated observation.
func (w *watcher) refresh(ctx context.Context) error {
	return w.reread(ctx, filter(w.rows, func(h *history) bool { return !h.closed() }))
}

func (w *watcher) read(ctx context.Context, rows []*history, content bool) (map[string]*observed.Row, error) {
	ids := make([]string, len(rows))
	for i, h := range rows {
		ids[i] = h.id
	}
	found, err := w.table.Read(ctx, ids, content)
	byID := make(map[string]*observed.Row, len(found))
	for _, o := range found {
		byID[o.Record.Row] = &o
	}
	return byID, err
}
