// Package copysql renders the mapping of an adopted table for the trigger that copies its rows to
// further destinations. It repeats in SQL the conversions that mapping.Reader makes in Go.
package copysql

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/rowstore/internal/erasure"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// RowSQL is the result of Build.
type RowSQL = capture.RowSQL

// Registration is the table's row in the delivery state tables.
type Registration = capture.Registration

// Build checks a mapping against its table and renders it. It returns a *usersql.Error for SQL that a trigger cannot evaluate.
func Build(ctx context.Context, db *sqldb.DB, spec mapping.Spec, r Registration) (*RowSQL, error) {
	m, err := mapping.Compile(ctx, db, spec)
	if err != nil {
		return nil, err
	}
	m.Source = r.Source
	checked, err := checkExpressions(ctx, db, m)
	if err != nil {
		return nil, err
	}
	if err := refuseMovingRows(ctx, db, m); err != nil {
		return nil, err
	}
	var erased string
	err = db.Read(ctx, func(t *sqldb.Tx) (err error) {
		erased, err = erasure.Erased(t, m)
		return err
	})
	if err != nil {
		return nil, err
	}
	if m.IDColumn.Class != sqldb.Integer || m.Columns[m.EventID] != nil && !m.Columns[m.EventID].Nullable {
		r.Number = 0 // no event ID is derived
	}
	rows := &RowSQL{Registration: r, HasSQL: len(checked.columns) > 0, ReadsWholeRow: checked.wholeRow, ReadsDoneTable: m.Delivered == mapping.ByNote}
	rows.Stamped = rowid.IsStamped(r.Number) && m.DerivesStampedIDs()
	values{m, checked.binary}.setMessage(rows)
	setConditions(rows, m, erased)
	setColumns(rows, m, checked.columns)
	bind(rows, sqldb.New(db.Pool, db.Kind(), sqldb.Options{Prefix: db.Quote(r.StateSchema) + "." + mapping.AdoptedPrefix}))
	return rows, nil
}

func (v values) setMessage(rows *RowSQL) {
	m := v.m
	rows.Row, rows.ID = v.text(m.ID), v.eventID(rows.Number, rows.Stamped)
	rows.AggregateType, rows.AggregateID, rows.Type = v.text(m.AggregateType), v.text(m.AggregateID), v.text(m.Type)
	rows.Key, rows.ContentType = v.text(m.Key), v.decoded(m.ContentType, m.Text(m.ContentType))
	if m.Unordered {
		rows.Key = v.text("=")
	}
	rows.Payload, rows.Headers = v.bytes(m.Payload), v.decoded(m.Headers, m.Content.Bytes(m.Headers))
	rows.Created, rows.Available = v.micros(m.CreatedAt), v.micros(m.AvailableAt)
	for _, h := range singleHeaders(m) {
		if h.Header == "traceparent" && !mapping.IsExpression(h.Column) {
			h.Header = header.CopyTraceparent
		}
		rows.HeaderColumns = append(rows.HeaderColumns, capture.HeaderColumn{Header: h.Header, Column: v.text(h.Column)})
	}
	problem := `case when (` + m.Content.Unresolved() + `) is not null then 'a large object is missing or ambiguous'`
	if mapping.IsExpression(m.Payload) && !m.NoPayload {
		problem += ` when ` + m.Content.Bytes(m.Payload) + ` is null then 'the expression for payload is NULL'`
	}
	rows.Problem = problem + ` end`
}

func singleHeaders(m *mapping.Mapping) (headers []capture.HeaderColumn) {
	for _, setting := range m.HeaderColumns {
		name, column, _ := strings.Cut(setting, "=")
		headers = append(headers, capture.HeaderColumn{Header: name, Column: cmp.Or(column, name)})
	}
	if m.Topic != "" {
		headers = append(headers, capture.HeaderColumn{Header: "topic", Column: m.Topic})
	}
	return headers
}

func setConditions(rows *RowSQL, m *mapping.Mapping, erased string) {
	c := m.Where
	if rows.ReadsDoneTable {
		c = c.WithoutDoneTable()
	}
	rows.Unfinished, rows.Undelivered = c.Unfinished, c.Unfinished
	// The condition in where is evaluated only on unfinished rows.
	rows.Selected = `case when ` + c.Open + ` then ` + c.Pending + ` when ` + c.Unfinished + ` then 1 = 1` + c.Owned + ` else 1 = 0 end`
	rows.Finished, rows.Delivered = `not (`+c.Open+`)`, `not (`+c.Open+`)`
	switch {
	case m.Status != nil:
		rows.Finished, rows.Delivered = c.StatusIn([]string{m.Status.Published, m.Status.Discarded}), c.StatusIs(m.Status.Published)
		if m.IsAbsentStatus(m.Status.Published) {
			rows.Finished = c.StatusIs(m.Status.Discarded)
		}
	case rows.ReadsDoneTable:
		rows.Delivered = `exists (select 1 ` + m.Where.DoneEntry() + `)`
		rows.Undelivered = `not ` + rows.Delivered
	}
	rows.Delivered += ` and not (` + erased + `)`
	if rows.OrderBy = m.Keys.OrderBy(); m.OldestFirst() {
		rows.OrderBy = m.Times.SortBy(m.CreatedAt) + `, ` + rows.OrderBy
	}
}

// setColumns applies the row store's rule for changed rows: times, and the columns that the relay writes, do not count.
func setColumns(rows *RowSQL, m *mapping.Mapping, reads map[string][]string) {
	inputs := slices.Concat(m.RecordColumns(), m.Except, []string{m.PublishedAt})
	if m.Status != nil {
		inputs = append(inputs, m.Status.Column)
	}
	for _, names := range reads {
		inputs = append(inputs, names...)
	}
	rows.Inputs = map[string]string{}
	for _, name := range inputs {
		if c := m.Columns[name]; c != nil {
			rows.Inputs[name] = c.Type
		}
	}
	columnsOf := func(settings ...string) (names []string) {
		for _, setting := range settings {
			for _, name := range append([]string{setting}, reads[setting]...) {
				c := m.Columns[name]
				if c != nil && !m.IsControlColumn(name) && c.Class != sqldb.Instant && c.Class != sqldb.LocalTime && !slices.Contains(names, name) {
					names = append(names, name)
				}
			}
		}
		return names
	}
	message := []string{m.ID, m.EventID, m.AggregateType, m.AggregateID, m.Type, m.Key, m.ContentType, m.Payload, m.Headers}
	for _, h := range singleHeaders(m) {
		message = append(message, h.Column)
	}
	rows.MessageColumns, rows.IDColumns = columnsOf(message...), columnsOf(m.ID, m.EventID)
}

// bind removes the row store's markup from the expressions.
func bind(rows *RowSQL, db *sqldb.DB) {
	all := []*string{&rows.Row, &rows.ID, &rows.AggregateType, &rows.AggregateID, &rows.Type, &rows.Key, &rows.ContentType, &rows.Payload, &rows.Headers,
		&rows.Created, &rows.Available, &rows.Problem, &rows.Unfinished, &rows.Selected, &rows.Finished, &rows.Undelivered, &rows.Delivered, &rows.OrderBy}
	for i := range rows.HeaderColumns {
		all = append(all, &rows.HeaderColumns[i].Column)
	}
	for _, expression := range all {
		*expression = db.Bind(*expression)
	}
}
