package rowstore

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/outrider-dev/outrider"
)

// Preview describes what a relay would do with the rows of a table. Each row is counted once.
type Preview struct {
	// Due rows are pending, and Later rows are pending with a time in the future.
	Due, Later int64
	// Claimed rows have the status Status.Publishing.
	Claimed int64
	// These rows are left alone. Excluded covers Except, IgnoreStatus and Status.Discarded.
	Delivered, Failed, Excluded int64
	// Unrecognized rows have a status that the mapping does not name.
	Unrecognized int64
	// First holds the first due rows, in the table's order.
	First []PreviewRow
}

// PreviewRow is a row as a relay reads it.
type PreviewRow struct {
	// Record has no ID if the ID would be derived from a numeric row ID.
	Record outrider.Record
	// Large reports that the payload exceeds 1 MiB and was not read.
	Large bool
	// Err is the reason why the row cannot be read and would be marked FAILED.
	Err error
}

const previewPayload = 1 << 20

// PreviewTable counts all rows of a table and reads up to limit due rows. It only runs queries, and
// needs no migration. It does not consider failures that a relay has stored in its own tables.
func PreviewTable(ctx context.Context, pool *sql.DB, kind outrider.Dialect, t Table, limit int) (*Preview, error) {
	d := &db{pool: pool, dialect: dialects[kind], prefix: adoptedPrefix, errs: plainErrors{}}
	e, err := d.compile(ctx, t)
	if err != nil {
		return nil, err
	}
	if e.Delivered == byNote {
		done, err := d.columns(ctx, adoptedPrefix+"done")
		if err != nil {
			return nil, err
		}
		if len(done) == 0 { // no delivery is recorded yet, so every row is pending
			e.Delivered = byDelete
			e.conditions()
		}
	}
	p := &Preview{}
	if err = p.count(ctx, d, e); err == nil {
		err = p.readFirst(ctx, d, e, limit)
	}
	if err != nil {
		return nil, fmt.Errorf("rowstore: preview table %s: %w", t.Name, explainLargeObject(err))
	}
	return p, nil
}

// dueNow is the condition that a row is pending and has no time in the future.
func (e *events) dueNow() string {
	where := e.pending
	for _, name := range nonEmpty(e.AvailableAt, e.NextAttempt) {
		where += ` and coalesce(` + e.micros(e.columns[name]) + `, 0) <= ` + e.now
	}
	return where
}

func (p *Preview) count(ctx context.Context, d *db, e *events) error {
	state := `case when ` + e.dueNow() + ` then 'DUE'`
	if len(e.IgnoreStatus) > 0 {
		state += ` when ` + e.isAny(e.IgnoreStatus) + ` then 'EXCLUDED'`
	}
	counters := map[string]*int64{
		"DUE": &p.Due, "PENDING": &p.Later, "PUBLISHING": &p.Claimed, "PUBLISHED": &p.Delivered, "FAILED": &p.Failed,
		"HELD": &p.Excluded, "DISCARDED": &p.Excluded, "EXCLUDED": &p.Excluded, "OTHER": &p.Unrecognized,
	}
	return d.rows(ctx, func(r *sql.Rows) error {
		var state string
		var n int64
		if err := r.Scan(&state, &n); err != nil {
			return err
		}
		*counters[state] += n
		return nil
	}, `select `+state+` else `+e.shownState()+` end, count(*) from `+e.table+` group by 1`)
}

// readFirst selects the ids first, so that only the returned payloads are read.
func (p *Preview) readFirst(ctx context.Context, d *db, e *events, limit int) error {
	id, order := e.col(e.ID), ` order by `+e.inOrder()
	first := `select * from (select ` + id + ` from ` + e.scan + ` where ` + e.dueNow() + order + ` limit ?) head`
	return d.rows(ctx, func(r *sql.Rows) error {
		var w row
		err := scanner{events: e}.scan(r, &w)
		if w.storedID == "" && e.id.class == integer {
			w.rec.ID = ""
		}
		p.First = append(p.First, PreviewRow{Record: w.rec, Large: w.large, Err: w.unreadable})
		return err
	}, `select `+e.record+` from `+e.table+e.once+` where `+id+` in (`+first+`)`+order, previewPayload, max(limit, 0))
}
