package query

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/observed"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/usersql"
)

// observedLength is the number of characters that an Observer reads of each column.
const observedLength = 2048

// observedStates has the states of previewState that are not observed.Excluded.
var observedStates = map[string]observed.State{
	Due: observed.Due, mapping.Pending: observed.Later, mapping.Publishing: observed.Claimed, mapping.Published: observed.Delivered,
	mapping.Failed: observed.Failed, mapping.Unmapped: observed.Unrecognized,
}

// Observer reads a table that another publisher serves. It needs no migration, and reads rows only
// in read-only transactions.
type Observer struct {
	// Denied are the columns that the role cannot read.
	Denied []string
	// Recency is the column by which Newest sorts, or "" if no column shows which rows are new.
	Recency string

	db      *sqldb.DB
	m       *mapping.Mapping
	columns []sqldb.Column // those that the role can read
	filters []observed.Filter
	times   []string // the columns of observed.Row.Times
	list    string   // the select list that follows a record
}

// Observe returns an Observer. db must have the prefix of the state tables of adopted tables.
func Observe(ctx context.Context, db *sqldb.DB, spec mapping.Spec) (*Observer, error) {
	m, err := compileUnmigrated(ctx, db, spec)
	if err != nil {
		return nil, err
	}
	columns, err := mapping.ReadColumns(ctx, db, spec.Name)
	if err != nil {
		return nil, err
	}
	if guards, ok := db.Rewriter().(*usersql.Guards); ok {
		guards.ExamineAllRows() // Read evaluates the mapping on rows that the publisher has finished
	}
	o := &Observer{db: db, m: m, Recency: recencyColumn(m)}
	for _, c := range columns {
		if db.Rows(ctx, nil, `select `+m.Quote(c.Name)+` from `+m.Quoted+` where 1 = 0`) == nil {
			o.columns = append(o.columns, c)
		} else {
			o.Denied = append(o.Denied, c.Name)
		}
	}
	for _, c := range o.columns {
		if c.Class.IsTime() || slices.Contains([]string{m.CreatedAt, m.PublishedAt, m.AvailableAt, m.ExpiresAt, m.NextAttempt}, c.Name) {
			o.times = append(o.times, c.Name)
		}
	}
	_, terms := m.WhereTerms()
	o.buildList(terms)
	return o, nil
}

// buildList sets the filters and the select list.
func (o *Observer) buildList(terms []mapping.Term) {
	m := o.m
	list := []string{previewState(m), m.Now()}
	for _, c := range o.columns {
		list = append(list, o.excerpt(c))
	}
	for _, name := range o.times {
		list = append(list, m.Times.Micros(name))
	}
	o.filters = nil
	addFilter := func(f observed.Filter, condition string) {
		o.filters, list = append(o.filters, f), append(list, `case when `+condition+` then 0 else 1 end`)
	}
	for _, name := range m.Except {
		addFilter(observed.Filter{Key: "except", Text: name, Columns: []string{name}}, m.Where.Unset(name))
	}
	for _, term := range terms {
		addFilter(observed.Filter{Key: "where", Text: term.Text, Columns: term.Columns}, term.SQL)
	}
	o.list = strings.Join(list, `, `)
}

// recencyColumn returns a column whose largest values are those of the newest rows, or else of the
// rows that were finished last.
func recencyColumn(m *mapping.Mapping) string {
	switch {
	case len(m.OrderColumns) > 0 && (m.OrderColumns[0].Class == sqldb.Integer && m.OrderColumns[0].Unique || m.OrderColumns[0].Class.IsTime()):
		return m.OrderColumns[0].Name
	case m.IDColumn.Class == sqldb.Integer:
		return m.ID
	}
	return cmp.Or(m.CreatedAt, m.PublishedAt)
}

// excerpt returns the expression for the beginning of a column's value.
func (o *Observer) excerpt(c sqldb.Column) string {
	value := o.m.Quote(c.Name)
	switch kind := o.m.Kind(); {
	case c.Class == sqldb.Binary:
	case kind != outrider.MySQL:
		value = `cast(` + value + ` as text)`
	case c.Class == sqldb.Boolean:
		value += ` + 0`
	}
	return `substr(` + value + `, 1, ` + strconv.Itoa(observedLength) + `)`
}

func (o *Observer) readOnly(ctx context.Context, f func(sqldb.Querier) error) error {
	err := sqldb.Repeat(func() error {
		return o.db.ReadOnly(ctx, func(tx *sqldb.Tx) error { return f(tx) })
	})
	if err != nil {
		return fmt.Errorf("rowstore: read table %s: %w", o.m.Name, mapping.ExplainLargeObject(err))
	}
	return nil
}

// Newest returns the IDs of the rows with the largest values of Recency, in descending order, and
// those values. Without Recency, it returns the largest IDs, and all values are 0.
func (o *Observer) Newest(ctx context.Context, limit int) (ids []string, ranks []int64, err error) {
	m := o.m
	key, value := m.Keys.Scanner(), sql.NullInt64{}
	err = o.readOnly(ctx, func(q sqldb.Querier) error {
		parts, err := sortedParts(q, m, o.Recency)
		if err != nil {
			return err
		}
		return q.Rows(func(r *sql.Rows) error {
			if err := r.Scan(key.Dest(&value)...); err != nil {
				return err
			}
			ids, ranks = append(ids, m.Keys.RowID(key.Key())), append(ranks, value.Int64)
			return nil
		}, o.newestQuery(parts, limit))
	})
	return ids, ranks, err
}

// newestQuery merges the newest rows of some parts of the table. It is one statement, because rows move between them.
func (o *Observer) newestQuery(parts []string, limit int) string {
	m := o.m
	rank, where, order := `0`, ``, m.Qualified(m.ID)
	if o.Recency != "" {
		rank, where = m.Times.Micros(o.Recency), ` and `+m.Quote(o.Recency)+` is not null`
		if m.Columns[o.Recency].Class == sqldb.Integer {
			rank = `cast(` + m.Quote(o.Recency) + ` as ` + m.Bigint() + `)`
		}
		order = m.Qualified(o.Recency) // without a tie-breaker, an index on the column suffices
	}
	last := ` desc limit ` + strconv.Itoa(limit)
	queries := make([]string, len(parts))
	for i, part := range parts {
		queries[i] = `select ` + m.Keys.Columns() + `, ` + rank + ` as outrider_rank from ` + m.Quoted + ` where ` + part + where + ` order by ` + order + last
	}
	if len(queries) == 1 {
		return queries[0]
	}
	return `(` + strings.Join(queries, `) union all (`) + `) order by outrider_rank` + last
}

// Due returns the IDs of the first rows that a relay would send now.
func (o *Observer) Due(ctx context.Context, limit int) (ids []string, err error) {
	m := o.m
	err = o.readOnly(ctx, func(q sqldb.Querier) error {
		keys, err := m.Keys.Select(q, m.ByStatus+` where `+dueNow(m)+` order by `+m.Keys.OrderBy()+` limit ?`, limit)
		ids = m.Keys.RowIDs(keys)
		return err
	})
	if sqldb.IsRecovered(err) { // failing rows arrive faster than they are found; Newest still lists them
		return nil, nil
	}
	return ids, err
}

// Read returns those of some rows that exist. The IDs must come from Newest or Due. Unless
// content is true, a record has only its row ID.
func (o *Observer) Read(ctx context.Context, rowIDs []string, content bool) (found []observed.Row, err error) {
	if len(rowIDs) == 0 {
		return nil, nil
	}
	ids := make([]any, len(rowIDs))
	for i, text := range rowIDs {
		ids[i], _ = o.m.Keys.ParseListedID(text) // Newest or Due has formatted it
	}
	read := func(q sqldb.Querier) (err error) {
		found, err = o.read(q, ids, content)
		return err
	}
	if err = o.readOnly(ctx, read); sqldb.IsDataError(err) { // one term can protect another from invalid values
		whole, _ := o.m.WhereTerms()
		o.buildList(whole)
		err = o.readOnly(ctx, read)
	}
	return found, err
}

func (o *Observer) read(q sqldb.Querier, ids []any, content bool) (found []observed.Row, err error) {
	m := o.m
	in, args := m.Keys.InIDs(ids)
	query := `select ` + m.Records.Bare + `, ` + o.list + ` from ` + m.ByID
	if content {
		query, args = `select `+m.Records.Full+`, `+o.list+` from `+m.ByID+m.Records.Join, append([]any{previewPayload}, args...)
	}
	var records []*mapping.Row
	var rows []observed.Row
	s := o.newScanner()
	err = q.Rows(func(r *sql.Rows) error {
		record := &mapping.Row{}
		row, err := s.scan(r, record)
		rows, records = append(rows, row), append(records, record)
		return err
	}, query+` where `+in, args...)
	if err == nil && content {
		err = m.Records.Evaluate(q, records...)
	}
	for i, record := range records {
		if record.Stale && record.Incomplete() { // deleted in the meantime
			continue
		}
		omitDerivedID(m, record)
		rows[i].Content = observed.Content{Record: record.Record, SortKey: string(record.Key), Large: record.Large, Err: record.Unreadable}
		found = append(found, rows[i])
	}
	return found, err
}

// observationScanner scans a record and Observer.list.
type observationScanner struct {
	o        *Observer
	reader   *mapping.Reader
	state    string
	now      int64
	values   []sql.NullString
	times    []sql.NullInt64
	rejected []bool
}

func (o *Observer) newScanner() *observationScanner {
	s := &observationScanner{o: o, values: make([]sql.NullString, len(o.columns)), times: make([]sql.NullInt64, len(o.times)), rejected: make([]bool, len(o.filters))}
	s.reader = o.m.Records.Reader(0, &s.state, &s.now)
	for i := range s.values {
		s.reader.Also(&s.values[i])
	}
	for i := range s.times {
		s.reader.Also(&s.times[i])
	}
	for i := range s.rejected {
		s.reader.Also(&s.rejected[i])
	}
	return s
}

func (s *observationScanner) scan(r *sql.Rows, record *mapping.Row) (row observed.Row, err error) {
	if err := s.reader.Scan(r, record); err != nil {
		return row, err
	}
	row.State = cmp.Or(observedStates[s.state], observed.Excluded)
	row.At, row.Values, row.Times = time.UnixMicro(s.now), map[string]string{}, map[string]time.Time{}
	for i, c := range s.o.columns {
		switch value := s.values[i]; {
		case value.Valid && c.Class == sqldb.Binary && len(value.String) == 16:
			row.Values[c.Name] = rowid.FormatUUID([]byte(value.String))
		case value.Valid:
			row.Values[c.Name] = value.String
		}
	}
	for i, name := range s.o.times {
		if s.times[i].Valid {
			row.Times[name] = time.UnixMicro(s.times[i].Int64)
		}
	}
	for i, f := range s.o.filters {
		if s.rejected[i] {
			row.Rejected = append(row.Rejected, f)
		}
	}
	return row, nil
}

// HasRelay reports whether a relay is registered for the table. It reports false if the table of
// relays does not exist or the role cannot read it.
func (o *Observer) HasRelay(ctx context.Context) bool {
	var n int
	err := o.db.Row(ctx, []any{&n}, `select count(*) from {relays} where source = ? and gone_at = 0 and expires_at > `+o.m.Now(), o.m.Source)
	return err == nil && n > 0
}

// HasUpdateTrigger reports whether the role can see a trigger that runs when a row is updated.
func (o *Observer) HasUpdateTrigger(ctx context.Context) (found bool, err error) {
	schema, table := sqldb.SplitName(o.m.Name)
	query, args := `select 1 from sqlite_master where type = 'trigger' and tbl_name = ? collate nocase and sql like '%update%'`, []any{table}
	switch o.m.Kind() {
	case outrider.Postgres:
		query, args = `select 1 from pg_trigger where tgrelid = to_regclass(?) and not tgisinternal and tgtype & 16 <> 0`, []any{o.m.Quoted}
	case outrider.MySQL:
		query, args = `select 1 from information_schema.triggers where event_object_schema = coalesce(nullif(?, ''), database())
			and event_object_table = ? and event_manipulation = 'UPDATE'`, []any{schema, table}
	}
	err = o.db.Row(ctx, []any{&found}, `select exists (`+query+`)`, args...)
	return found, err
}
