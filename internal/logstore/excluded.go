package logstore

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"slices"
	"sort"

	"github.com/outrider-dev/outrider/store"
)

// A destination that starts after existing events has one journal entry of kind
// "start", whose to_id is the last excluded id. The journal exists in every schema
// version. The entry number is negative, so that the primary key finds it.
// Its receipts are the ranges of ids that a replay has included since.

// recordStartSQL copies the start position from the lease that the preceding
// statement inserted, if it inserted one.
const recordStartSQL = `
	insert into outbox_journal (entry, destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published)
	select -lease, destination, lease, 0, 0, '', 'start', 0, base, 0, 0
	from outbox_leases where destination = ? and base > 0 and changes() > 0`

const startEntries = `entry between -9223372036854775807 and -1`

// idRange has the first and the last id of a range.
type idRange [2]int64

// startPosition defines the excluded events of a destination.
type startPosition struct {
	last     int64
	included []idRange // sorted and disjoint
}

func (p startPosition) excludes(id int64) bool {
	i := sort.Search(len(p.included), func(i int) bool { return p.included[i][1] >= id })
	return id <= p.last && (i == len(p.included) || id < p.included[i][0])
}

// excluded returns the complement of included.
func (p startPosition) excluded() []idRange {
	var out []idRange
	next := int64(1)
	for _, r := range p.included {
		out, next = append(out, idRange{next, r[0] - 1}), r[1]+1
	}
	return append(out, idRange{next, p.last})
}

func (v *view) readStarts(ctx context.Context) error {
	return v.s.query(ctx, func(r *sql.Rows) (bool, error) {
		var name string
		var last int64
		var included []byte
		if err := r.Scan(&name, &last, &included); err != nil || v.dests[name] == nil {
			return true, err
		}
		start := &v.dests[name].start
		start.last = last
		return true, json.Unmarshal(included, &start.included)
	}, `select destination, to_id, receipts from outbox_journal where `+startEntries)
}

// include records that some excluded events are no longer excluded.
func (d *viewDest) include(t *tx, ids []int64) error {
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
	_, err := t.exec(`update outbox_journal set receipts = ? where destination = ? and `+startEntries, string(doc), d.name)
	return err
}

func (v *view) countExcluded(ctx context.Context, d *viewDest) (store.Count, error) {
	var n int64
	ranges, _ := json.Marshal(d.start.excluded()) // numbers always encode
	err := v.s.row(ctx, []any{&n}, `
		select count(*) from (
			select 1 from json_each(?) j cross join outbox_events e on e.id between j.value ->> 0 and j.value ->> 1 limit ?)`,
		string(ranges), countCap+1)
	return store.Count{N: min(n, countCap), Estimate: n > countCap}, err
}
