package retention

import (
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// windowBlocks is the most blocks, usually of 8 KiB, that one statement reads.
const windowBlocks = 1024

// heap describes a PostgreSQL table that a pass reads in physical order. In the order of random
// IDs, it would read each block once for every row in it. A row that an update moves to an earlier
// block during the pass is left to the next pass.
type heap struct {
	blocks int64 // of the largest partition
	window int64 // the most blocks of each partition to read at once
}

// findHeap returns nil if ID order is efficient, or if some rows are not in ordinary storage.
// MySQL stores rows in the order of the primary key.
func (x *expiry) findHeap(t *state.Tx) (*heap, error) {
	if x.Kind() != outrider.Postgres || x.IDColumn.Class == sqldb.Integer {
		return nil, nil
	}
	var largest, total, partitions int64
	var ordinary bool
	err := t.Row([]any{&largest, &total, &partitions, &ordinary}, `
		with recursive tree (id) as (select to_regclass(?)::oid union select inhrelid from pg_inherits join tree on inhparent = id)
		select coalesce(max(blocks), 0), coalesce(sum(blocks), 0)::bigint, count(*) filter (where blocks > 0),
			count(*) filter (where relkind <> 'p' and amname is distinct from 'heap') = 0
		from (select relkind, amname, pg_relation_size(id) / current_setting('block_size')::int as blocks
			from tree join pg_class c on c.oid = id left join pg_am a on a.oid = relam) sizes`, x.Quoted)
	if err != nil || !ordinary || total <= windowBlocks {
		return nil, err
	}
	return &heap{blocks: largest, window: max(1, windowBlocks/partitions)}, nil
}

// blockRange is the next blocks that a pass reads in each partition.
type blockRange struct{ first, count int64 }

const (
	blockRangeFormat = blockCursor + "%d+%d"
	inBlockRange     = `ctid >= ?::text::tid and ctid < ?::text::tid`
)

// args returns the arguments of inBlockRange.
func (r blockRange) args() []any {
	return []any{fmt.Sprintf("(%d,0)", r.first), fmt.Sprintf("(%d,0)", r.first+r.count)}
}

// position returns the first range unless the cursor has another.
func (h *heap) position(cursor string) (r blockRange) {
	if _, err := fmt.Sscanf(cursor, blockRangeFormat, &r.first, &r.count); err != nil || r.count < 1 {
		return blockRange{count: h.window}
	}
	return r
}

// next returns the cursor after a range that had some aged rows, or "" at the end of the table.
func (h *heap) next(r blockRange, aged int64) string {
	if r.first+r.count >= h.blocks {
		return ""
	}
	return fmt.Sprintf(blockRangeFormat, r.first+r.count, min(r.fittingCount(aged), h.window))
}

// fittingCount estimates how many blocks have a little less than windowRows aged rows, if r has the given number.
func (r blockRange) fittingCount(aged int64) int64 {
	return max(1, r.count*(windowRows*9/10)/max(1, aged))
}

// pageByBlock examines the next blocks. It takes fewer if they have more than windowRows aged rows.
func (x *expiry) pageByBlock(t *state.Tx, p store.SegmentParams, h *heap) (page store.SegmentPage, err error) {
	r := h.position(p.After)
	var aged int64
	for {
		if err := t.Row([]any{&aged}, `select count(*) from `+x.from+` where `+x.Narrow(inBlockRange, x.isAged()), r.args()...); err != nil {
			return page, err
		}
		if aged <= windowRows || r.count == 1 {
			break
		}
		r.count = r.fittingCount(aged)
	}
	var rows []agedRow
	if aged > 0 {
		if rows, err = x.aged(t, inBlockRange, r.args(), ``); err != nil {
			return page, err
		}
	}
	page = x.newPage(rows, h.next(r, aged), p.Limit)
	page.Transient = true
	return page, nil
}
