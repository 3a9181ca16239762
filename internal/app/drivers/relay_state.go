package drivers

import (
	"context"
	"database/sql"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/migrate"
)

// RelayState is what relays have recorded in the database of a source.
type RelayState struct {
	// Destinations are the names that have a position.
	Destinations []string
	// LacksMatches reports that the tables exist, but without the migration matches.
	LacksMatches bool
	// RowLayout reports a MySQL outbox that has not been converted, and HasEvents that such an outbox is not empty.
	RowLayout, HasEvents bool
}

// ReadRelayState works before a source's migrations. Tables that are missing or not accessible
// count as empty, because a later step of the start creates them or reports the error.
func ReadRelayState(ctx context.Context, s config.Source) (r RelayState, err error) {
	if s.Copies != nil {
		if exists, err := HasCopySchema(ctx, s.Copies); err != nil || !exists {
			return r, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, sqlCheckTimeout)
	defer cancel()
	db, _, err := OpenExistingDB(s)
	if err != nil {
		return r, err
	}
	defer db.Close() // nothing was written
	if err = r.read(ctx, db, s); sqldb.IsStatementError(err) || sqldb.IsDenied(err) {
		err = nil
	}
	return r, err
}

func (r *RelayState) read(ctx context.Context, db *sql.DB, s config.Source) error {
	names, relays := "outbox_leases", "outbox_relays"
	switch {
	case s.Table != nil:
		return r.readRelays(ctx, db, "outbox_row_relays")
	case s.MySQL != nil:
		layout, err := migrate.ReadLayout(ctx, db)
		if err != nil {
			return err
		}
		if names, relays = "outbox_stream_leases", "outbox_stream_relays"; layout != migrate.StreamLayout {
			names, relays, r.RowLayout = "outbox_sources where source = 'outbox_events' and destination <> ''", "outbox_relays", true
			if err := db.QueryRowContext(ctx, "select exists (select 1 from outbox_events)").Scan(&r.HasEvents); err != nil {
				return err
			}
		}
	}
	rows, err := db.QueryContext(ctx, "select distinct destination from "+names+" order by 1") //nolint:gosec // names is a constant
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		var name string
		if err := rows.Scan(&name); err != nil {
			return err
		}
		r.Destinations = append(r.Destinations, name)
	}
	if err := rows.Err(); err != nil {
		return err
	}
	return r.readRelays(ctx, db, relays)
}

func (r *RelayState) readRelays(ctx context.Context, db *sql.DB, table string) error {
	rows, err := db.QueryContext(ctx, "select * from "+table+" where 1 = 0") //nolint:gosec // table is a constant
	if err != nil {
		return err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return err
	}
	r.LacksMatches = !slices.Contains(columns, "matches")
	return rows.Err()
}
