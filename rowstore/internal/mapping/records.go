package mapping

import (
	"database/sql"
	"math"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// AnySize is a payload limit that every payload is within.
const AnySize = math.MaxInt32

// Row is a row that was read as an event.
type Row struct {
	Key    SortKey
	Record outrider.Record
	// Size is the size of the record, including a payload that was omitted.
	Size int
	// Large means that the payload exceeded the query's limit and was omitted.
	Large bool
	// Unreadable names a value that could not be converted. The row must not be sent.
	Unreadable error
	// Unresolved means that the cause of Unreadable is a large object reference.
	Unresolved bool

	Version     int64  // the version column, or with ByNote the creation stamp
	NextAttempt int64  // in microseconds since 1970, or 0
	StoredID    string // the event ID column
	Number      int64  // of the outbox, when the row was read
	Fingerprint int64  // 0 unless the query selected it
}

// Records has the select lists from which a Reader makes rows.
type Records struct {
	// Full has one placeholder, for the largest payload to return. Omitting larger payloads bounds
	// the memory of a query. The table in FROM must be followed by Join.
	Full, Join string
	// Bare is Full without the payload, the headers and the placeholder.
	Bare string
	// Inputs lists the columns that a subquery must provide for Full.
	Inputs string

	table *Table
	keys  *Keys
}

// joinedPayload is the column of Records.Join, with which PostgreSQL converts a payload only once.
const joinedPayload = `outrider_payload`

func newRecords(t *Table, times *Times, keys *Keys) *Records {
	r, content := &Records{table: t, keys: keys, Inputs: strings.Join(t.quoteAll(t.RecordColumns()), `, `)}, Content{t}
	key, version := t.Key, t.Number(t.Version)
	if t.Unordered {
		key = "="
	}
	if t.Delivered == ByNote {
		version = times.CreationStamp("")
	}
	head := []string{keys.Columns(), t.Text(t.EventID), t.Text(t.AggregateType), t.Text(t.AggregateID), t.Text(t.Type), t.Text(key),
		t.Text(t.ContentType), times.Micros(t.CreatedAt), times.Micros(t.AvailableAt), version, t.Number(t.Attempts), times.Micros(t.NextAttempt)}
	headers := []string{content.Unresolved(), content.Bytes(t.Headers)}
	for _, name := range t.headerSources() {
		headers = append(headers, t.Text(name))
	}
	size, payload := `null`, `case when ? < 0 then 'x' end` // the placeholder is always present
	if t.Payload != "" {
		payload = content.Bytes(t.Payload)
		if t.Kind() == outrider.Postgres && strings.HasPrefix(t.Columns[t.Payload].Type, "json") || content.ReadsLargeObjects(t.Payload) {
			r.Join = ` cross join lateral (select ` + payload + ` as ` + joinedPayload + ` offset 0) once`
			payload = joinedPayload
		}
		size = `octet_length(` + payload + `)`
		payload = `case when ` + size + ` <= ? then ` + payload + ` end`
	}
	r.Full = strings.Join(slices.Concat(head, headers, []string{size, payload}), `, `)
	r.Bare = strings.Join(head, `, `) + strings.Repeat(`, null`, len(headers)+2)
	return r
}

// Each calls f for each row of a query that selects Full or Bare. It is for callers that do not
// use derived event IDs, because it does not know the outbox's number.
func (r *Records) Each(q sqldb.Querier, f func(*Row), query string, args ...any) error {
	reader := r.Reader(0)
	return q.Rows(func(rows *sql.Rows) error {
		row := &Row{}
		err := reader.Scan(rows, row)
		f(row)
		return err
	}, query, args...)
}

// Reread reads a row in any state, without a large payload. A deleted row is the zero value.
func (r *Records) Reread(q sqldb.Querier, key SortKey) (row Row, err error) {
	const maxPayload = 4 << 10
	in, args := r.keys.In([]SortKey{key})
	err = r.Each(q, func(found *Row) { row = *found },
		`select `+r.Full+` from `+r.table.ByID+r.Join+` where `+in, append([]any{maxPayload}, args...)...)
	return row, err
}
