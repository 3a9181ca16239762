package capture

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// startRow names the row of outbox_capture_namespaces that has the time of the last installation
// that excluded existing rows, in microseconds since 1970.
const startRow = `'started at'`

// recordStart lets a later resync distinguish the excluded rows from the missed ones.
func (p *Plan) recordStart(ctx context.Context) error {
	if p.Start != FromNow {
		return nil
	}
	row := ` into outbox_capture_namespaces (table_name, namespace) values (` + startRow + `, concat(` + sqldb.For(p.DB.Dialect).Now() + `))`
	err := execAll(ctx, p.DB, p.DB.choose(`insert`+row+` on conflict (table_name) do update set namespace = excluded.namespace`, `replace`+row))
	return p.DB.SuggestGrants(ctx, err, p.DB.choose("INSERT, UPDATE ON ", "INSERT, DELETE ON ")+p.own("outbox_capture_namespaces"))
}

// readStart returns the zero time if the installation excluded no rows. Earlier releases did not
// record a start, so it defaults to the creation of capture's tables, which cannot be later.
func (p *Plan) readStart(ctx context.Context) (time.Time, error) {
	var micros int64
	err := p.DB.QueryRowContext(ctx, `select namespace from outbox_capture_namespaces where table_name = `+startRow).Scan(&micros)
	if errors.Is(err, sql.ErrNoRows) && p.Start == FromNow {
		applied := p.DB.choose(`(extract(epoch from applied_at) * 1000000)::bigint`, `cast(unix_timestamp(applied_at) * 1000000 as signed)`)
		err = p.DB.QueryRowContext(ctx, `select `+applied+` from outbox_migrations where set_name = 'capture' and version = 1`).Scan(&micros)
	}
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return time.Time{}, nil
	case err != nil:
		return time.Time{}, fmt.Errorf("read the time at which capture started: %w", err)
	}
	return time.UnixMicro(micros).UTC().Truncate(time.Millisecond), nil
}

// OlderRows describes the rows of a Repair that precede an installation that excluded existing rows.
// It is the zero value if there are none.
type OlderRows struct {
	// Before is the Backfill.Since that omits them.
	Before time.Time
	Count  int64
	// Unknown reports that they cannot be counted or omitted, because no creation time is mapped.
	Unknown bool
}

// OlderRows counts the older rows among those that the repair was planned for.
func (r *Repair) OlderRows(ctx context.Context, rows Backfill) (OlderRows, error) {
	if r.Rows == 0 || !rows.Since.IsZero() {
		return OlderRows{}, nil
	}
	start, err := r.readStart(ctx)
	if err != nil || start.IsZero() {
		return OlderRows{}, err
	}
	if r.CreatedAt == "" {
		return OlderRows{Unknown: true}, nil
	}
	// A difference from a count of the newer rows would be wrong while the application writes.
	n, err := r.CountMissing(ctx, Backfill{before: start})
	if err != nil || n == 0 {
		return OlderRows{}, err
	}
	return OlderRows{Before: start, Count: min(n, r.Rows)}, nil
}
