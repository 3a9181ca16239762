package logstore

import (
	"cmp"
	"context"
	"database/sql"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/stream/streamscan"
)

const (
	// maxBlockedKeys is how many blocked keys of a destination are examined one by one.
	maxBlockedKeys = 1000
	// lateWindow is how many late events one lookup examines, if too many are unread to list them.
	lateWindow = 50_000
)

// unreadIndexes finds the unfinished events whose row IDs the leases have passed, for one scan.
type unreadIndexes struct {
	view      *view
	overtaken *overtaken                // nil until it is read
	blocked   map[string]*blockedRanges // by destination
}

// inGaps reads the index streamscan.Gaps.
func (u *unreadIndexes) inGaps(ctx context.Context, l streamscan.Lookup) ([]streamscan.Candidate, error) {
	ids, err := u.view.order.withoutPosition(ctx, idRange{l.From, l.To}, l.Ordered(`{order}`), l.Limit)
	return candidatesAmong(ids, l), err
}

// late reads the index streamscan.Late.
func (u *unreadIndexes) late(ctx context.Context, l streamscan.Lookup) ([]streamscan.Candidate, error) {
	v := u.view
	base := v.lowestBase()
	if u.overtaken == nil {
		found, err := v.order.overtakenAt(ctx, []cutoff{{pos: base}}, countCap)
		if err != nil {
			return nil, err
		}
		u.overtaken = &found[0]
	}
	if !u.overtaken.partial {
		return candidatesAmong(u.overtaken.ids, l), nil
	}
	const late = `from outbox_stream_late force index (primary) where`
	l.To = min(l.To, v.order.lastID(base))
	end, err := v.db.queryIDs(ctx, l.Ordered(`select id `+late+` id between ? and ? order by id {order} limit 1 offset ?`), l.From, l.To, lateWindow)
	switch {
	case err != nil:
		return nil, err
	case len(end) > 0 && l.Descending:
		l.From = end[0] + 1
	case len(end) > 0:
		l.To = end[0] - 1
	}
	found, err := v.readCandidates(ctx, l, `select id, 0 `+late+` position > ?4 and`+lookupRange, base)
	if len(end) > 0 && len(found) < l.Limit {
		found = append(found, streamscan.Candidate{ID: end[0], EndsWindow: true})
	}
	return found, err
}

// sqliteBlockedSQL reads each key in order, so SQLite leaves a key at the first row that
// cannot enter the result. The unary plus removes an affinity that the index lacks.
func sqliteBlockedSQL(condition string) string {
	return `select found.id, 0 from outbox_held_keys h cross join outbox_events found indexed by outbox_events_key_idx
			on coalesce(found.event_key, found.aggregate_id) = +h.event_key
			and found.id > max(h.at, coalesce(h.head, 0), ?1 - 1) and found.id <= ?2
		where h.destination = ?4 and h.joined = 0 ` + condition + ` order by found.id {order} limit ?3`
}

// inBlockedKeys reads the index streamscan.Blocked.
func (u *unreadIndexes) inBlockedKeys(ctx context.Context, l streamscan.Lookup) ([]streamscan.Candidate, error) {
	v := u.view
	switch {
	case v.db.dialect.kind == outrider.SQLite && l.Key != "":
		return v.readCandidates(ctx, l, sqliteBlockedSQL(`and h.event_key = ?5`), l.Destination, l.Key)
	case v.db.dialect.kind == outrider.SQLite:
		return v.readCandidates(ctx, l, sqliteBlockedSQL(``), l.Destination)
	}
	// In such a join, MySQL would read and sort all events of all blocked keys.
	if u.blocked[l.Destination] == nil {
		ranges, err := readBlockedRanges(ctx, v, l.Destination, l.Key)
		if err != nil {
			return nil, err
		}
		u.blocked[l.Destination] = ranges
	}
	return u.blocked[l.Destination].candidates(ctx, v, l)
}

// keyRange is the events of a key from a row ID on. An empty key stands for all keys.
type keyRange struct {
	key  string
	from int64
}

// blockedRanges contain all events that wait in the blocked keys of a destination, except for those
// in open gaps. They are in the order of their first IDs.
type blockedRanges []keyRange

// readBlockedRanges returns the range of one key, or of all blocked keys if key is empty.
func readBlockedRanges(ctx context.Context, v *view, destination, key string) (*blockedRanges, error) {
	const blocked = ` from {held_keys} h where h.destination = ?1 and h.joined = 0`
	query := `select h.event_key, h.at` + blocked
	if key != "" {
		query += ` and ` + v.db.dialect.blockedKeyOf(`?2`)
	}
	var cutoffs []cutoff
	err := v.db.query(ctx, func(r *sql.Rows) (bool, error) {
		var c cutoff
		err := r.Scan(&c.key, &c.pos)
		cutoffs = append(cutoffs, c)
		return true, err
	}, query+` limit ?3`, destination, key, maxBlockedKeys+1)
	if err == nil && len(cutoffs) > maxBlockedKeys { // reading all events costs less
		cutoffs = []cutoff{{}}
		err = v.db.row(ctx, []any{&cutoffs[0].pos}, `select coalesce(min(h.at), 0)`+blocked, destination)
	}
	if err != nil {
		return nil, err
	}
	late, err := v.order.overtakenAt(ctx, cutoffs, lateLimitPerKey(len(cutoffs)))
	if err != nil {
		return nil, err
	}
	ranges := make(blockedRanges, len(cutoffs))
	for i, c := range cutoffs {
		ranges[i] = keyRange{c.key, v.order.firstIDAfter(c, late[i])}
	}
	slices.SortFunc(ranges, func(a, b keyRange) int { return cmp.Compare(a.from, b.from) })
	return &ranges, nil
}

// lateLimitPerKey divides the late events that one call examines among some keys.
func lateLimitPerKey(keys int) int { return 10 * countCap / max(keys, 2) }

// candidates narrows the lookup as it finds events, so most keys cost at most one index entry.
func (b blockedRanges) candidates(ctx context.Context, v *view, l streamscan.Lookup) ([]streamscan.Candidate, error) {
	var ids []int64
	d := v.db.dialect
	err := v.db.queryEach(ctx, len(b), func(i int) (string, []any) {
		if len(ids) >= l.Limit {
			ids = firstInOrder(ids, l)
			if l.Descending {
				l.From = ids[len(ids)-1]
			} else {
				l.To = ids[len(ids)-1]
			}
		}
		const inRange = ` e.id between ? and ? order by e.id {order} limit ?`
		switch from := max(l.From, b[i].from); {
		case from > l.To:
			return "", nil
		case b[i].key == "":
			return l.Ordered(`select e.id from ` + d.eventsByID() + ` where` + inRange), []any{from, l.To, l.Limit}
		default:
			return l.Ordered(`select e.id from ` + d.eventsByKey() + ` where {key} = ? and` + inRange), []any{b[i].key, from, l.To, l.Limit}
		}
	}, func(r *sql.Rows) error {
		ids = append(ids, 0)
		return r.Scan(&ids[len(ids)-1])
	})
	return candidatesAmong(ids, l), err
}

// firstInOrder sorts IDs in the direction of a lookup, and applies its limit.
func firstInOrder(ids []int64, l streamscan.Lookup) []int64 {
	slices.Sort(ids)
	if l.Descending {
		slices.Reverse(ids)
	}
	return ids[:min(len(ids), l.Limit)]
}

// candidatesAmong returns the result of a lookup in an index that consists of ids.
func candidatesAmong(ids []int64, l streamscan.Lookup) []streamscan.Candidate {
	ids = firstInOrder(slices.DeleteFunc(slices.Clone(ids), func(id int64) bool { return id < l.From || id > l.To }), l)
	out := make([]streamscan.Candidate, len(ids))
	for i, id := range ids {
		out[i].ID = id
	}
	return out
}
