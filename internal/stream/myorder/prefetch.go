package myorder

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// MaxPrefetch is the most rows that a poll with a Prefetch reads.
const MaxPrefetch = 512

// A Prefetch receives the content of the rows that one poll reads, which saves readers a query.
type Prefetch interface {
	// Columns returns the columns to read from outbox_events, whose alias is e, and their arguments.
	Columns() (string, []any)
	// Scan reads the next row, in ID order. first are the destinations of the preceding columns, and
	// are the same in each call. It returns the ID, and the creation time in microseconds.
	Scan(rows *sql.Rows, first []any) (id, createdAt int64, err error)
	// Sequenced reports that the events in (after, upTo] are exactly the scanned rows whose ID, shifted
	// by Shift, is in that range. It is not called if the poll assigned no position or a late one.
	Sequenced(after, upTo int64)
}

// A Committer is a Prefetch that can record the new positions in a transaction of its own.
type Committer interface {
	Prefetch
	// Commit precedes Sequenced, if the poll has changed no gap. The positions are valid only if update
	// matches one row and is committed. If it returns false and no error, it has written nothing.
	Commit(ctx context.Context, after, upTo int64, update Statement) (bool, error)
}

// readContent is connection.read with a Prefetch. It avoids a union, whose temporary table would
// copy the payloads. If it finds no row, the snapshot is not stored, and the caller reloads the order.
func readContent(t *sqldb.Tx, v View, prefetch Prefetch) (found snapshot, err error) {
	var token sql.NullInt64
	first := []any{&token, &found.credible}
	columns, args := prefetch.Columns()
	hint, condition := v.polled()
	err = t.Rows(func(rows *sql.Rows) error {
		id, at, err := prefetch.Scan(rows, first)
		found.rows = append(found.rows, row{id, at})
		return err
	}, fmt.Sprintf(`select %s (select token from outbox_stream where singleton = 1), cast(unix_timestamp(%s) * 1000000 as signed), %s
		from outbox_events e force index (primary) where %s order by id limit %d`,
		hint, latestCredible, columns, condition, MaxPrefetch), args...)
	found.stored, found.token, found.full = token.Valid, token.Int64, len(found.rows) == MaxPrefetch
	return found, err
}
