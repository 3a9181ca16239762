package tasks

import (
	"cmp"
	"slices"
	"sync"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// maxRemembered limits dueOrder.created, which keeps the rows that other workers claim.
const maxRemembered = 100_000

// dueOrder sorts the tasks of one group of outbox_tasks by when they became due. An index has them in two
// ranges: untimed tasks, which have no available_at, by ID, and timed tasks by available_at.
type dueOrder struct {
	mu sync.Mutex
	// created has the first created_at that was read for untimed tasks that wait for timed ones. A replacement
	// renews that column but keeps its position, so repeated replacements would otherwise stop the whole range.
	created map[mapping.SortKey]int64
}

func (c *claim) timed() bool   { return c.row.NextAttempt != 0 }
func (c *claim) untimed() bool { return !c.timed() }

// dueAt returns when a task became due, in microseconds since 1970.
func (c *claim) dueAt() int64 { return max(c.row.NextAttempt, c.row.Record.CreatedAt.UnixMicro()) }

// first returns the first n of some tasks, which must include the first n of each range.
func (d *dueOrder) first(claims []*claim, n int) (merged []*claim) {
	untimed, timed := slices.DeleteFunc(slices.Clone(claims), (*claim).timed), slices.DeleteFunc(slices.Clone(claims), (*claim).untimed)
	slices.SortFunc(untimed, func(a, b *claim) int { return cmp.Compare(a.row.Key, b.row.Key) })
	slices.SortFunc(timed, func(a, b *claim) int {
		return cmp.Or(cmp.Compare(a.dueAt(), b.dueAt()), cmp.Compare(a.row.Key, b.row.Key))
	})
	for len(untimed) > 0 && len(timed) > 0 {
		// A row with a lower ID was inserted earlier, even if it holds a replacement.
		if untimed[0].row.Key < timed[0].row.Key || d.firstCreated(untimed[0]) < timed[0].dueAt() {
			merged, untimed = append(merged, untimed[0]), untimed[1:]
		} else {
			merged, timed = append(merged, timed[0]), timed[1:]
		}
	}
	return slices.Concat(merged, untimed, timed)[:min(n, len(claims))]
}

func (d *dueOrder) firstCreated(c *claim) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.created == nil || len(d.created) >= maxRemembered {
		d.created = map[mapping.SortKey]int64{}
	}
	if _, ok := d.created[c.row.Key]; !ok {
		d.created[c.row.Key] = c.dueAt()
	}
	return d.created[c.row.Key]
}

func (d *dueOrder) forget(c *claim) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.created, c.row.Key)
}

// backdating returns the condition that a task was enqueued with a time in the past, and created_at in the type of available_at.
// A search copies that time to available_at, because a stream of such tasks would stay ahead of all other timed ones.
func backdating(o *state.Outbox) (condition, created string) {
	if created = o.Quote(o.CreatedAt); o.Columns[o.NextAttempt].Class != o.Columns[o.CreatedAt].Class {
		created = o.Times.Micros(o.CreatedAt)
	}
	return `available_at < ` + created + ` and ` + created + ` <= ` + o.Times.NowPlus(o.NextAttempt, `0`), created
}

// reposition writes a change that moves locked tasks in an index.
func reposition(t *claimTx, o *state.Outbox, keys []mapping.SortKey, change *state.Change) error {
	if len(keys) == 0 {
		return nil
	}
	t.forget()
	err := o.Rows.Update(t.Tx, keys, change, `1 = 1`)
	if len(t.Rejected.Rows) > 0 {
		return state.ErrRestart
	}
	return err
}
