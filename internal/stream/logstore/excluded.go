package logstore

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/store"
)

// A destination that starts after existing events has one journal entry of kind "start", whose
// to_id is the last excluded position. The journal exists in every schema version. The entry
// number is negative, so that the primary key finds it. Its receipts are the ranges of row IDs
// that a replay has included since.

const startEntries = `entry between -9223372036854775807 and -1`

// idRange has the first and the last row ID of a range.
type idRange [2]int64

// startPosition defines the excluded events of a destination.
type startPosition struct {
	position int64     // 0 if no event is excluded
	time     int64     // of the start, in microseconds since 1970
	included []idRange // sorted and disjoint
}

// precedes reports whether an event with this position was committed before the start.
func (p startPosition) precedes(pos int64) bool { return pos <= p.position }

func (p startPosition) excludes(id, pos int64) bool {
	i := sort.Search(len(p.included), func(i int) bool { return p.included[i][1] >= id })
	return p.precedes(pos) && (i == len(p.included) || id < p.included[i][0])
}

// notIncluded returns the complement of included, up to a row ID.
func (p startPosition) notIncluded(last int64) []idRange {
	var out []idRange
	next := int64(1)
	for _, r := range p.included {
		out, next = append(out, idRange{next, r[0] - 1}), r[1]+1
	}
	return append(out, idRange{next, last})
}

func (v *view) readStarts(ctx context.Context) error {
	return v.db.query(ctx, func(r *sql.Rows) (bool, error) {
		var name string
		var start startPosition
		var included []byte
		if err := r.Scan(&name, &start.position, &start.time, &included); err != nil || v.destinations[name] == nil {
			return true, err
		}
		err := json.Unmarshal(included, &start.included)
		v.destinations[name].start = start
		return true, err
	}, `select destination, to_id, settled_at, receipts from {journal} where `+startEntries)
}

// include records that some excluded events are no longer excluded.
func (d *destinationView) include(t *tx, ids []int64) error {
	ranges := slices.Clone(d.start.included)
	for _, id := range ids {
		ranges = append(ranges, idRange{id, id})
	}
	slices.SortFunc(ranges, func(a, b idRange) int { return cmp.Compare(a[0], b[0]) })
	var merged []idRange
	for _, r := range ranges {
		if n := len(merged); n > 0 && merged[n-1][1]+1 == r[0] {
			merged[n-1][1] = r[1]
		} else {
			merged = append(merged, r)
		}
	}
	doc, _ := json.Marshal(merged) // numbers always encode
	_, err := t.exec(`update {journal} set receipts = ? where destination = ? and `+startEntries, string(doc), d.name)
	return err
}

func (v *view) countExcluded(ctx context.Context, d *destinationView) (store.Count, error) {
	if d.start.position == 0 {
		return store.Count{}, nil
	}
	var total int64
	for ranges := range slices.Chunk(d.start.notIncluded(v.order.lastID(d.start.position)), maxListSize) {
		for first, end := ranges[0][0], ranges[len(ranges)-1][1]; first <= end; {
			last := v.order.statementEnd(first-1, end)
			var n int64
			query, args := v.excludedSQL(d, ranges, first, last)
			if err := v.db.row(ctx, []any{&n}, `select count(*) from (`+query+` and `+expiry.OriginalSQL+` limit ?) counted`, append(args, countCap+1-total)...); err != nil {
				return store.Count{}, err
			}
			if total += n; total > countCap {
				return store.Count{N: countCap, Estimate: true}, nil
			}
			first = last + 1
		}
	}
	return store.Count{N: total}, nil
}

// excludedSQL selects the events in some ranges of IDs that precede the start of a destination.
// On MySQL, it selects only the IDs from first to last.
func (v *view) excludedSQL(d *destinationView, ranges []idRange, first, last int64) (query string, args []any) {
	if v.db.dialect.kind == outrider.SQLite {
		doc, _ := json.Marshal(ranges) // numbers always encode
		return `select 1 from json_each(?) j cross join outbox_events e on e.id between j.value ->> 0 and j.value ->> 1`, []any{string(doc)}
	}
	conditions := make([]string, len(ranges))
	for i, r := range ranges {
		conditions[i] = fmt.Sprintf(`e.id between %d and %d`, r[0], r[1])
	}
	return `select 1 from ` + v.db.dialect.eventsByID() + ` where (` + strings.Join(conditions, ` or `) + `)
		and e.id between ? and ? and ` + v.order.sequenced.PositionSQL(`e.id`, first, last) + ` <= ?`, []any{first, last, d.start.position}
}
