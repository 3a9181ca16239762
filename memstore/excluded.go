package memstore

import "github.com/outrider-dev/outrider/store"

// exclude records the events that exist when the destination starts.
func (d *destination) exclude(rows []*row) {
	for _, r := range rows {
		r.cells = append(r.cells, &cell{row: r, dest: d, state: store.Excluded})
	}
	d.excluded.N = int64(len(rows))
}
