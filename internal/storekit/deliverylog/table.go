package deliverylog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/override"
	"github.com/outrider-dev/outrider/store"
)

// Conn runs a statement that has the placeholders of the table's dialect.
type Conn = override.Conn

// Table accesses the delivery records of one table of events. Roles can lack
// privileges on it. Set the exported fields before the first use. It is safe for concurrent use.
type Table struct {
	Dialect outrider.Dialect
	// Name is the table of records.
	Name string
	// Source distinguishes tables of events that share it.
	Source string
	// Events and IDColumn are the quoted names of the table of events and its row ID.
	Events, IDColumn string
	// TextIDs reports that the row IDs are not integers.
	TextIDs bool
	// CheckCreated applies a record only to a row with the same creation time, because
	// the table can give the ID of a deleted row to another event.
	CheckCreated bool
	// Format identifies how fingerprints are computed. Those of another format are not returned.
	Format int64

	readable, writable, fingerprinted, checked atomic.Bool

	trimming   sync.Mutex
	trimCursor int64
	trimBegun  bool
}

// Stream returns the table of a stream store.
func Stream(d outrider.Dialect) *Table {
	t := &Table{Dialect: d, Name: "outbox_deliveries", Events: "outbox_events", IDColumn: "id"}
	if d == outrider.MySQL { // it continues the records of the row layout
		t.Source = t.Events
	}
	return t
}

func (t *Table) createdMicros(created time.Time) int64 {
	if !t.CheckCreated || created.IsZero() {
		return 0
	}
	return created.UnixMicro()
}

// bind translates the ? placeholders of a statement that contains no quoted text.
func (t *Table) bind(query string) string {
	return sqldb.Rebind(t.Dialect, query)
}

// access is what the connection's role can do with the table, and whether that has the column fingerprints.
type access struct{ read, insert, remove, fingerprints bool }

// accessSQL reads the catalog, because a failed statement would abort a PostgreSQL
// transaction. MySQL's catalog of columns does not show the DELETE privilege.
var accessSQL = map[outrider.Dialect]string{
	outrider.Postgres: `select has_table_privilege(t, 'select'), has_table_privilege(t, 'insert'), has_table_privilege(t, 'delete'),
			exists (select from pg_catalog.pg_attribute where attrelid = t and attname = 'fingerprints')
		from ` + sqldb.OwnTable(`$1`) + ` t where t is not null`,
	outrider.MySQL: `select instr(privileges, 'select') > 0, instr(privileges, 'insert') > 0, instr(privileges, 'insert') > 0, column_name = 'fingerprints'
		from information_schema.columns where table_schema = database() and table_name = ? and column_name in ('fingerprints', 'marks')
		order by column_name limit 1`,
	outrider.SQLite: `select 1, 1, 1, name = 'fingerprints' from pragma_table_info(?) order by 4 desc limit 1`,
}

func (t *Table) access(ctx context.Context, c Conn) (a access, err error) {
	err = c(ctx, func(r override.Row) error { return r.Scan(&a.read, &a.insert, &a.remove, &a.fingerprints) }, accessSQL[t.Dialect], t.Name)
	if err != nil {
		return a, fmt.Errorf("check table %s: %w", t.Name, err)
	}
	return a, nil
}

// Check finds out whether commits can write records, unless that is known. Trim checks
// again, so a running relay notices a migration or a grant.
func (t *Table) Check(ctx context.Context, c Conn) error {
	if t.checked.Load() {
		return nil
	}
	return t.Refresh(ctx, c)
}

// Refresh is like Check, but always queries the database.
func (t *Table) Refresh(ctx context.Context, c Conn) error {
	_, err := t.refresh(ctx, c)
	return err
}

// Invalidate has the next Check query the database. Call it after records could not be
// written, so that a dropped table or a revoked privilege does not stop delivery.
func (t *Table) Invalidate() { t.checked.Store(false) }

func (t *Table) refresh(ctx context.Context, c Conn) (access, error) {
	a, err := t.access(ctx, c)
	if err == nil {
		t.readable.Store(a.read)
		t.writable.Store(a.insert)
		t.fingerprinted.Store(a.fingerprints)
		t.checked.Store(true)
	}
	return a, err
}

// Commit calls commit with the records of p, between Check and Invalidate.
func (t *Table) Commit(ctx context.Context, c Conn, p store.CommitParams, commit func([]Record) error) error {
	if err := t.Check(ctx, c); err != nil {
		return err
	}
	var records []Record
	for _, s := range p.Settle {
		records = append(records, t.Records(len(s.Outcomes), func(i int) (*outrider.Record, *store.Outcome) {
			return &s.Claim.Records[i], &s.Outcomes[i]
		})...)
	}
	if len(p.Unsent) > 0 {
		records = append(records, t.Records(len(p.Unsent), func(i int) (*outrider.Record, *store.Outcome) { return p.Unsent[i], Withdrawal() })...)
	}
	err := commit(records)
	if err != nil && len(records) > 0 {
		t.Invalidate()
	}
	return err
}

// Columns lists the columns in the order in which Insert sets them.
const Columns = `source, first_id, nonce, last_id, row_id, destination, marks, created_from, created_to, relay, settled_at`

// Settler describes the commit that writes records.
type Settler struct {
	Destination, Relay string
	// Now is an SQL expression for the database's time in microseconds.
	Now string
}

// Insert passes the statements that store records to exec, with ? placeholders.
func (t *Table) Insert(by Settler, records []Record, exec func(query string, args ...any) (int64, error)) error {
	const maxRelayName = 255
	by.Relay = strings.ToValidUTF8(store.CleanText(by.Relay[:min(len(by.Relay), maxRelayName-3)]), "")
	size, rows := 500, t.valuesRows
	if t.Dialect == outrider.Postgres {
		size, rows = 5000, t.arrayRows
	}
	columns := Columns
	fingerprints := slices.ContainsFunc(records, func(r Record) bool { return r.Fingerprints != nil })
	if fingerprints {
		columns += `, fingerprints`
	}
	for chunk := range slices.Chunk(records, size) {
		query, args := rows(by, chunk, fingerprints)
		if _, err := exec(`insert into `+t.Name+` (`+columns+`) `+query, args...); err != nil {
			return fmt.Errorf("write delivery records: %w", err)
		}
	}
	return nil
}

func (t *Table) valuesRows(by Settler, records []Record, fingerprints bool) (string, []any) {
	args := make([]any, 0, 11*len(records))
	for _, r := range records {
		args = append(args, t.Source, r.FirstID, r.Nonce, r.LastID, r.Row, by.Destination, r.Marks, r.CreatedFrom, r.CreatedTo, by.Relay)
		if fingerprints {
			args = append(args, r.Fingerprints)
		}
	}
	row := `?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ` + by.Now
	if fingerprints {
		row += `, ?`
	}
	return `values ` + strings.Repeat(`, (`+row+`)`, len(records))[2:], args
}

// arrayRows passes one array for each column, so that PostgreSQL prepares one statement for
// batches of all sizes. A table whose IDs are not integers has one record for each event.
func (t *Table) arrayRows(by Settler, records []Record, fingerprints bool) (string, []any) {
	var first, nonce, last, from, to []int64
	var rows, marks []string
	for _, r := range records {
		first, nonce, last = append(first, r.FirstID), append(nonce, r.Nonce), append(last, r.LastID)
		rows, marks = append(rows, r.Row), append(marks, r.Marks)
		from, to = append(from, r.CreatedFrom), append(to, r.CreatedTo)
	}
	args := []any{t.Source, by.Destination, by.Relay, first, nonce, last, rows, marks, from, to}
	var column, array string
	if fingerprints {
		values := make([][]byte, len(records))
		for i := range records {
			values[i] = records[i].Fingerprints
		}
		column, array = `, fingerprints`, `, ?::bytea[]`
		args = append(args, values)
	}
	return `select ?::text, first_id, nonce, last_id, row_id, ?::text, marks, created_from, created_to, ?::text, ` + by.Now + column + `
		from unnest(?::bigint[], ?::bigint[], ?::bigint[], ?::text[], ?::text[], ?::bigint[], ?::bigint[]` + array + `)
			r (first_id, nonce, last_id, row_id, marks, created_from, created_to` + column + `)`, args
}

// DeleteDestination removes the records of a retired destination, so that they do not
// describe a later destination with the same name.
func (t *Table) DeleteDestination(ctx context.Context, c Conn, destination string) error {
	a, err := t.access(ctx, c)
	if err != nil || !a.read {
		return err
	}
	return c(ctx, nil, t.bind(`delete from `+t.Name+` where source = ? and destination = ?`), t.Source, destination)
}

// Diagnose reports that the connection's role cannot record deliveries.
func (t *Table) Diagnose(ctx context.Context, c Conn) ([]store.Finding, error) {
	a, err := t.access(ctx, c)
	if err != nil || a.read && a.insert {
		return nil, err
	}
	return []store.Finding{{
		Code: "deliveries-unrecorded",
		Message: "table " + t.Name + " is missing, or this role cannot read and write it; " +
			"a relay with this role does not record which events were confirmed and which were filtered out",
		Fix: "grant SELECT, INSERT and DELETE on " + t.Name + " to the relay's role",
	}}, nil
}
