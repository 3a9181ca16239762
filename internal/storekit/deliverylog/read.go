package deliverylog

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/override"
	"github.com/outrider-dev/outrider/store"
)

// rangesPerQuery bounds the index ranges that one statement reads.
const rangesPerQuery = 32

// hashesPerQuery bounds a list of hashed IDs. MariaDB converts a longer list to a join.
const hashesPerQuery = 999

// idRange selects the records that begin from start to last, and end at or after first.
type idRange struct{ start, first, last int64 }

// Read implements store.SQLStore.DeliveryRecords. A record without a destination
// applies to any, because a row store has only one.
func (t *Table) Read(ctx context.Context, c Conn, entries []store.Entry) ([][]store.DeliveryRecord, error) {
	return t.read(ctx, c, entries, func(string) bool { return true })
}

// ReadConverted is Read for a stream that a row store has served before. The records without a
// destination apply only to converted, which can be empty.
func (t *Table) ReadConverted(ctx context.Context, c Conn, entries []store.Entry, converted string) ([][]store.DeliveryRecord, error) {
	return t.read(ctx, c, entries, func(destination string) bool { return destination == converted })
}

func (t *Table) read(ctx context.Context, c Conn, entries []store.Entry, ownsUnnamed func(destination string) bool) ([][]store.DeliveryRecord, error) {
	found := make([][]store.DeliveryRecord, len(entries))
	if len(entries) == 0 {
		return found, nil
	}
	if a, err := t.access(ctx, c); err != nil || !a.read {
		return found, err
	}
	wanted := t.positionsOf(entries)
	scan := func(row override.Row) error {
		var r Record
		var destination, relay string
		var settled int64
		if err := row.Scan(&r.FirstID, &r.Row, &destination, &r.Marks, &r.CreatedFrom, &r.CreatedTo, &relay, &settled); err != nil {
			return err
		}
		r.eachMark(func(id int64, mark byte) {
			for _, i := range wanted[position{id, r.Row}] {
				if e := &entries[i]; (destination == e.Destination || destination == "" && ownsUnnamed(e.Destination)) && t.describes(&r, e.CreatedAt) {
					for _, d := range deliveriesOf(mark) {
						found[i] = append(found[i], store.DeliveryRecord{Delivery: d, Relay: relay, SettledAt: time.UnixMicro(settled).UTC()})
					}
				}
			}
		})
		return nil
	}
	for _, s := range t.lookups(`first_id, row_id, destination, marks, created_from, created_to, relay, settled_at`, wanted) {
		if err := c(ctx, scan, t.bind(s.Query), s.Args...); err != nil {
			return nil, fmt.Errorf("read delivery records: %w", err)
		}
	}
	for i, records := range found {
		slices.SortStableFunc(records, compareRecords)
		found[i] = applyWithdrawals(records)
	}
	return found, nil
}

// positionsOf returns the indexes of entries by their positions.
func (t *Table) positionsOf(entries []store.Entry) map[position][]int {
	positions := make(map[position][]int, len(entries))
	for i := range entries {
		p := t.positionOf(entries[i].Row)
		positions[p] = append(positions[p], i)
	}
	return positions
}

// compareRecords orders records by time. A withdrawal follows the others with its time, because a clock can be coarse.
func compareRecords(a, b store.DeliveryRecord) int {
	switch order := a.SettledAt.Compare(b.SettledAt); {
	case order != 0, (a.Delivery == withdrawn) == (b.Delivery == withdrawn):
		return order
	case a.Delivery == withdrawn:
		return 1
	}
	return -1
}

// LastID returns the highest integer row ID that has a record, or 0 if no record is readable.
func (t *Table) LastID(ctx context.Context, c Conn) (id int64, err error) {
	if a, err := t.access(ctx, c); err != nil || !a.read {
		return 0, err
	}
	// Records overlap only within a block, so the highest ID is in the last block.
	err = c(ctx, func(r override.Row) error { return r.Scan(&id) }, t.bind(`select coalesce(max(last_id), 0) from `+t.Name+
		` where source = ? and first_id > (select max(first_id) from `+t.Name+` where source = ?) - `+strconv.Itoa(blockIDs)), t.Source, t.Source)
	return id, err
}

// describes reports whether a record can be about an event that was created at a time.
// The time of a deleted row is unknown.
func (t *Table) describes(r *Record, created time.Time) bool {
	micros := t.createdMicros(created)
	return !t.CheckCreated || created.IsZero() || r.CreatedFrom == 0 && r.CreatedTo == 0 || r.CreatedFrom <= micros && micros <= r.CreatedTo
}

// lookups returns the statements that read the records of some positions. The record of a hashed ID
// covers only that ID, so it needs no range.
func (t *Table) lookups(columns string, wanted map[position][]int) (statements []sqldb.Statement) {
	var ids []int64
	var hashes []any
	for p := range wanted {
		if p.row == "" {
			ids = append(ids, p.id)
		} else {
			hashes = append(hashes, p.id)
		}
	}
	query := `select ` + columns + ` from ` + t.Name + ` where source = ? and `
	for chunk := range slices.Chunk(hashes, hashesPerQuery) {
		in, args := sqldb.For(t.Dialect).InList(`first_id`, `bigint`, chunk)
		statements = append(statements, sqldb.Statement{Query: query + in, Args: append([]any{t.Source}, args...)})
	}
	for ranges := range slices.Chunk(rangesOf(ids), rangesPerQuery) {
		var args []any
		for _, r := range ranges {
			args = append(args, t.Source, r.start, r.last, r.first)
		}
		branches := slices.Repeat([]string{query + `first_id between ? and ? and last_id >= ?`}, len(ranges))
		statements = append(statements, sqldb.Statement{Query: strings.Join(branches, ` union all `), Args: args})
	}
	return statements
}

// rangesOf sorts ids, and returns one range for each block, so that no record is read twice.
func rangesOf(ids []int64) (ranges []idRange) {
	slices.Sort(ids)
	for _, id := range ids {
		if n := len(ranges); n > 0 && ranges[n-1].start == blockStart(id) {
			ranges[n-1].last = id
		} else {
			ranges = append(ranges, idRange{blockStart(id), id, id})
		}
	}
	return ranges
}
