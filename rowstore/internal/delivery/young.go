package delivery

import (
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// youngRows has, for each ordering key, the first row that is younger than min_age. Later rows of the
// key wait for it even if they are older, because creation times need not follow the table's order.
type youngRows struct{ first map[string]mapping.SortKey }

func (y *youngRows) add(keys *mapping.Keys, eventKey string, row mapping.SortKey) {
	if eventKey == "" || y.blocks(keys, eventKey, row) {
		return
	}
	if y.first == nil {
		y.first = map[string]mapping.SortKey{}
	}
	y.first[eventKey] = row
}

func (y *youngRows) blocks(keys *mapping.Keys, eventKey string, row mapping.SortKey) bool {
	first, ok := y.first[eventKey]
	return ok && keys.Precedes(first, row)
}

// skipYoung records that a row is too young, so that it is not read again before it is old enough.
// The watcher wakes the relay at that time. The caller holds mu.
func (b *freshBuilder) skipYoung(r *state.Row) {
	o := b.l.o
	b.young.add(o.Keys, r.Record.Key, r.Key)
	b.l.skipped.waiting[r.Key] = waitingRow{key: r.Record.Key, aged: b.now + o.Where.UntilAged(&r.Row, b.now).Microseconds()}
}
