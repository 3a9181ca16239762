package logstore

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"math"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
)

// unsequenced is the position of an event that has none yet. No lease or blocked key has passed it.
const unsequenced = math.MaxInt64

// ordering relates row IDs to positions for operators. An event's position is never below
// firstPosition of its ID. It is higher if the event is late, which is possible only on MySQL.
type ordering struct {
	db *database
	// sequenced is nil on SQLite, where the position of an event is its row ID.
	sequenced *myorder.View
	// hasStrays reports that relays have found rows whose IDs the order had already passed.
	hasStrays bool
	// unpositioned is the result of firstWithoutPosition, once it is known.
	unpositioned *[]int64
}

func readOrdering(ctx context.Context, db *database) (ordering, error) {
	if db.dialect.kind != outrider.MySQL {
		return ordering{db: db}, nil
	}
	v, err := myorder.Load(db.querier(ctx))
	o := ordering{db: db, sequenced: &v}
	if err == nil {
		err = db.row(ctx, []any{&o.hasStrays}, `select exists (select 1 from outbox_stream_strays)`)
	}
	return o, err
}

// hasLateEvents reports whether positions can be in another order than row IDs.
func (o ordering) hasLateEvents() bool { return o.sequenced != nil }

// converted returns the destination that the row layout served, or "".
func (o ordering) converted() string {
	if o.sequenced == nil {
		return ""
	}
	return o.sequenced.Converted
}

// firstPosition returns the position of an event that is not late.
func (o ordering) firstPosition(id int64) int64 {
	if o.sequenced == nil {
		return id
	}
	return min(id, myorder.MaxID) << myorder.Shift
}

// lastID returns the highest row ID that can have a position up to pos.
func (o ordering) lastID(pos int64) int64 {
	if o.sequenced == nil {
		return pos
	}
	return pos >> myorder.Shift
}

// positions returns the position of each row ID, in the same order. A known stray has none, because
// a lease that had passed its ID has not delivered it.
func (o ordering) positions(ctx context.Context, ids []int64) ([]int64, error) {
	if o.sequenced == nil {
		return ids, nil
	}
	out := make([]int64, 0, len(ids))
	for chunk := range slices.Chunk(ids, maxListSize) {
		found, err := o.sequenced.Positions(o.db.querier(ctx), chunk)
		if err != nil {
			return nil, err
		}
		if o.hasStrays {
			strays, err := o.db.queryIDs(ctx, `select id from outbox_stream_strays where id in {list ?}`, idList(chunk))
			if err != nil {
				return nil, err
			}
			for _, id := range strays {
				delete(found, id)
			}
		}
		for _, id := range chunk {
			pos, ok := found[id]
			if !ok {
				pos = unsequenced
			}
			out = append(out, pos)
		}
	}
	return out, nil
}

// withoutPosition returns the IDs in r, up to the end of the order, of the events that have no
// position: the first limit in open gaps, and the first limit known strays.
func (o ordering) withoutPosition(ctx context.Context, r idRange, direction string, limit int) (ids []int64, err error) {
	if o.sequenced == nil {
		return nil, nil
	}
	last := min(r[1], o.sequenced.High)
	ids, err = o.sequenced.PendingIDs(o.db.querier(ctx), r[0], last, direction, limit)
	if err != nil || !o.hasStrays {
		return ids, err
	}
	strays, err := o.db.queryIDs(ctx, `select id from outbox_stream_strays where id between ? and ? order by id `+direction+` limit ?`, r[0], last, limit)
	return append(ids, strays...), err
}

// firstWithoutPosition is withoutPosition for the counts of all destinations. It reads the gaps only once.
func (o *ordering) firstWithoutPosition(ctx context.Context) ([]int64, error) {
	if o.unpositioned == nil {
		ids, err := o.withoutPosition(ctx, idRange{1, myorder.MaxID}, `asc`, countCap+1)
		if err != nil {
			return nil, err
		}
		o.unpositioned = &ids
	}
	return slices.Clone(*o.unpositioned), nil
}

// atGapLimit reports that new events get no position until gaps close.
func atGapLimit(ctx context.Context, db *database) (bool, error) {
	if db.dialect.kind != outrider.MySQL {
		return false, nil
	}
	return myorder.AtGapLimit(db.querier(ctx))
}

// statementEnd returns the ID, at most last, up to which one statement should examine the positions
// of the rows above the ID after.
func (o ordering) statementEnd(after, last int64) int64 {
	if o.sequenced == nil {
		return last
	}
	return o.lastID(o.sequenced.StatementEnd(o.firstPosition(after), o.firstPosition(last)))
}

// findStrays examines some consecutive rows for strays that no relay has recorded yet.
func (o ordering) findStrays(ctx context.Context, ids []int64) ([]int64, error) {
	if o.sequenced == nil || len(ids) == 0 {
		return nil, nil
	}
	return o.sequenced.Strays(o.db.querier(ctx), ids[0]-1, len(ids))
}

// A cutoff is the position of a lease, or that of a blocked key.
type cutoff struct {
	key string // empty for a lease
	pos int64
}

// overtaken lists the late events that follow a cutoff although their IDs precede it.
type overtaken struct {
	ids []int64 // ascending
	// partial reports that too many late events follow the cutoff to examine them all.
	partial bool
}

// overtakenAt returns the overtaken events of each cutoff. It examines up to limit late events for each.
func (o ordering) overtakenAt(ctx context.Context, cutoffs []cutoff, limit int) ([]overtaken, error) {
	out := make([]overtaken, len(cutoffs))
	if o.sequenced == nil {
		return out, nil
	}
	examined := make([]int, len(cutoffs))
	err := o.db.queryEach(ctx, len(cutoffs), func(i int) (string, []any) {
		c := cutoffs[i]
		switch {
		case c.pos >= o.sequenced.LastLate:
			return "", nil
		case c.key == "":
			return `select ? as n, id from outbox_stream_late force index (outbox_stream_late_position_idx)
				where position > ? order by position limit ?`, []any{i, c.pos, limit}
		}
		hash := sha256.Sum256([]byte(c.key))
		return `select ? as n, id from outbox_stream_late force index (outbox_stream_late_key_idx)
			where key_hash = ? and position > ? order by position limit ?`, []any{i, hash[:], c.pos, limit}
	}, func(r *sql.Rows) error {
		var i int
		var id int64
		if err := r.Scan(&i, &id); err != nil {
			return err
		}
		if id <= o.lastID(cutoffs[i].pos) {
			out[i].ids = append(out[i].ids, id)
		}
		examined[i]++
		out[i].partial = examined[i] == limit
		return nil
	})
	for i := range out {
		slices.Sort(out[i].ids)
	}
	return out, err
}

// firstIDAfter returns a lower bound of the IDs of the events that follow a cutoff, except for
// those in open gaps.
func (o ordering) firstIDAfter(c cutoff, late overtaken) int64 {
	switch {
	case late.partial:
		return 1
	case len(late.ids) > 0:
		return late.ids[0]
	}
	return o.lastID(c.pos) + 1
}
