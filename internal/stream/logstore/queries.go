package logstore

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// maxListSize is the most IDs in one {list}. MariaDB converts a list of 1,000 values to a join, which
// can read the whole table.
const maxListSize = 500

// forceIndex returns a MySQL index hint. SQLite chooses these indexes reliably.
func (d *dialect) forceIndex(name string) string {
	return d.pick(``, ` force index (`+name+`)`)
}

// eventsByID is the table of events, with the alias e, for conditions on the row ID.
func (d *dialect) eventsByID() string { return `outbox_events e` + d.forceIndex(`primary`) }

// eventsByKey is the table of events, with the alias e, for conditions on {key} and the row ID.
func (d *dialect) eventsByKey() string {
	return `outbox_events e` + d.forceIndex(`outbox_events_key_idx`)
}

// statesByState is the table of delivery state rows, with the alias x, for conditions on the state.
func (d *dialect) statesByState() string {
	return d.pick(`{exceptions} x indexed by outbox_exceptions_state_idx`, `{exceptions} x force index (outbox_stream_exceptions_state_idx)`)
}

// createdAt is the creation time of the event e in microseconds since 1970.
func (d *dialect) createdAt() string {
	return d.pick(`e.created_at`, `cast(unix_timestamp(e.created_at) * 1000000 as signed)`)
}

// blockedKeyOf is the condition that the blocked key h is the key in an SQL expression.
func (d *dialect) blockedKeyOf(key string) string {
	return d.pick(`h.event_key = cast(`+key+` as text)`, `h.key_hash = unhex(sha2(`+key+`, 256))`)
}

// queryIDs returns the only column of a query.
func (r *reader) queryIDs(ctx context.Context, query string, args ...any) (ids []int64, err error) {
	err = r.query(ctx, func(rows *sql.Rows) (bool, error) {
		ids = append(ids, 0)
		return true, rows.Scan(&ids[len(ids)-1])
	}, query, args...)
	return ids, err
}

// queryForIDs runs a query for each part of a list of IDs, which is its first argument.
func (r *reader) queryForIDs(ctx context.Context, scan func(*sql.Rows) error, query string, ids []int64, args ...any) error {
	each := func(rows *sql.Rows) (bool, error) { return true, scan(rows) }
	for chunk := range slices.Chunk(ids, maxListSize) {
		if err := r.query(ctx, each, query, append([]any{idList(chunk)}, args...)...); err != nil {
			return err
		}
	}
	return nil
}

// execForIDs runs a statement for each part of a list of IDs, which is its first argument.
func (t *tx) execForIDs(statement string, ids []int64, args ...any) error {
	for chunk := range slices.Chunk(ids, maxListSize) {
		if _, err := t.exec(statement, append([]any{idList(chunk)}, args...)...); err != nil {
			return err
		}
	}
	return nil
}

// queryEach runs n queries that have the same columns and unnumbered placeholders. build returns
// each query shortly before it runs, or "" to omit it. MySQL receives several queries at once,
// because MariaDB has no lateral join. SQLite keeps each distinct statement prepared.
func (r *reader) queryEach(ctx context.Context, n int, build func(i int) (string, []any), scan func(*sql.Rows) error) error {
	batchSize := 1
	if r.dialect.kind == outrider.MySQL {
		batchSize = 25
	}
	for i := 0; i < n; {
		var queries []string
		var args []any
		for ; i < n && len(queries) < batchSize; i++ {
			if query, more := build(i); query != "" {
				queries, args = append(queries, query), append(args, more...)
			}
		}
		if len(queries) == 0 {
			break
		}
		union := queries[0]
		if len(queries) > 1 {
			union = `(` + strings.Join(queries, `) union all (`) + `)`
		}
		if err := r.query(ctx, func(rows *sql.Rows) (bool, error) { return true, scan(rows) }, union, args...); err != nil {
			return err
		}
	}
	return nil
}

// querier returns r as a sqldb.Querier.
func (r *reader) querier(ctx context.Context) sqldb.Querier { return boundReader{r, ctx} }

type boundReader struct {
	r   *reader
	ctx context.Context
}

func (b boundReader) Row(dest []any, query string, args ...any) error {
	return b.r.row(b.ctx, dest, query, args...)
}

func (b boundReader) Rows(scan func(*sql.Rows) error, query string, args ...any) error {
	return b.r.query(b.ctx, func(rows *sql.Rows) (bool, error) { return true, scan(rows) }, query, args...)
}

// Try is the same as Rows, because a failed query has no transaction to abort.
func (b boundReader) Try(scan func(*sql.Rows) error, query string, args ...any) error {
	return b.Rows(scan, query, args...)
}
