package query

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
)

// previewPayload is the size of the largest payload that a preview reads.
const previewPayload = 1 << 20

// Preview describes what a relay would do with the rows of a table. rowstore.Preview documents the counters.
type Preview struct {
	Due, Later, Claimed, Delivered, Failed, Excluded, Expired, Unrecognized int64
	// First holds the first due rows, in the table's order. A record has no ID if the ID would be
	// derived from a numeric row ID.
	First []*mapping.Row
}

// PreviewTable counts all rows of a table and reads up to limit due rows. It only runs queries, and
// needs no migration. db must have the prefix of the state tables of adopted tables.
func PreviewTable(ctx context.Context, db *sqldb.DB, spec mapping.Spec, limit int) (*Preview, error) {
	m, err := compileUnmigrated(ctx, db, spec)
	if err != nil {
		return nil, err
	}
	p := &Preview{}
	if err = p.count(db.With(ctx), m); err == nil {
		err = p.readFirst(db.With(ctx), m, limit)
	}
	if err != nil {
		return nil, fmt.Errorf("rowstore: preview table %s: %w", spec.Name, mapping.ExplainLargeObject(err))
	}
	return p, nil
}

// compileUnmigrated compiles a mapping whose delivery state tables may not exist.
func compileUnmigrated(ctx context.Context, db *sqldb.DB, spec mapping.Spec) (*mapping.Mapping, error) {
	m, err := mapping.Compile(ctx, db, spec)
	if err != nil || m.Delivered != mapping.ByNote {
		return m, err
	}
	done, err := mapping.ReadColumns(ctx, db, db.Prefix+"done")
	if len(done) == 0 {
		m.Where = m.Where.WithoutDoneTable() // m is not shared
	}
	return m, err
}

// dueNow returns the condition that a row is pending, is old enough and has no time in the future.
func dueNow(m *mapping.Mapping) string {
	where := m.Where.Pending + m.Where.Aged
	for _, name := range tablecheck.NonEmpty(m.AvailableAt, m.NextAttempt) {
		where += ` and coalesce(` + m.Times.WaitMicros(name) + `, 0) <= ` + m.Now()
	}
	return where
}

// Due is the state of a pending row that a relay would send now.
const Due = "DUE"

// previewState returns the expression for a row's state: Due, or a value of Conditions.ShownState.
func previewState(m *mapping.Mapping) string {
	cases := `case when ` + dueNow(m) + ` then '` + Due + `'`
	if len(m.IgnoreStatus) > 0 {
		cases += ` when ` + m.Where.StatusIn(m.IgnoreStatus) + ` then 'EXCLUDED'`
	}
	return cases + ` else ` + m.Where.ShownState + ` end`
}

func (p *Preview) count(q sqldb.Querier, m *mapping.Mapping) error {
	counters := map[string]*int64{
		Due: &p.Due, mapping.Pending: &p.Later, mapping.Publishing: &p.Claimed, mapping.Published: &p.Delivered, mapping.Failed: &p.Failed,
		mapping.Held: &p.Excluded, mapping.Discarded: &p.Excluded, mapping.Excluded: &p.Excluded, mapping.Unmapped: &p.Unrecognized,
		mapping.Unmatched: &p.Excluded, mapping.Expired: &p.Expired,
	}
	return q.Rows(func(r *sql.Rows) error {
		var shown string
		var n int64
		if err := r.Scan(&shown, &n); err != nil {
			return err
		}
		*counters[shown] += n
		return nil
	}, `select `+previewState(m)+`, count(*) from `+m.Quoted+` group by 1`)
}

// readFirst selects the IDs first, so that only the returned payloads are read.
func (p *Preview) readFirst(q sqldb.Querier, m *mapping.Mapping, limit int) error {
	id, order := m.Quote(m.ID), ` order by `+m.Keys.OrderBy()
	if m.OldestFirst() {
		order = ` order by ` + m.Times.SortBy(m.CreatedAt) + `, ` + m.Keys.OrderBy()
	}
	first := `select * from (select ` + id + ` from ` + m.ByStatus + ` where ` + dueNow(m) + order + ` limit ?) head`
	return m.Records.Each(q, func(r *mapping.Row) {
		omitDerivedID(m, r)
		p.First = append(p.First, r)
	}, `select `+m.Records.Full+` from `+m.Quoted+m.Records.Join+` where `+id+` in (`+first+`)`+order, previewPayload, max(limit, 0))
}

// omitDerivedID clears an event ID that depends on the outbox's number, which may not exist yet.
func omitDerivedID(m *mapping.Mapping, r *mapping.Row) {
	if r.StoredID == "" && m.IDColumn.Class == sqldb.Integer {
		r.Record.ID = ""
	}
}
