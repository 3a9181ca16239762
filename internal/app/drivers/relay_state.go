package drivers

import (
	"context"
	"database/sql"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
)

// RelayState is what relays have recorded in the database of a source. It is empty for an adopted table.
type RelayState struct {
	// Destinations are the names that have a position.
	Destinations []string
	// Served reports that a relay has begun to deliver to one of them. A relay registers all its
	// destinations before that, so Destinations is then not the result of a start that is half done.
	Served bool
	// HasEvents reports that the outbox is not empty.
	HasEvents bool
	// RowLayout reports a MySQL outbox that has not been converted.
	RowLayout bool
}

// ReadRelayState works before a source's migrations. Tables that are missing or not accessible
// count as empty, because a later step of the start creates them or reports the error.
//
// Until the outbox for the copies of an adopted table exists, the result describes that table. It
// always counts as served, because its rows can have been delivered before it was adopted.
func ReadRelayState(ctx context.Context, s config.Source) (RelayState, error) {
	var r RelayState
	if s.Table != nil {
		return r, nil
	}
	ctx, cancel := context.WithTimeout(ctx, sqlCheckTimeout)
	defer cancel()
	exists, err := true, error(nil)
	if s.Copies != nil {
		exists, err = HasCopySchema(ctx, s.Copies)
	}
	if exists && err == nil {
		err = r.read(ctx, s)
	}
	if s.Copies != nil && (!exists && err == nil || isInaccessible(err)) {
		err = r.readOrigin(ctx, s.Copies)
	}
	if isInaccessible(err) {
		return r, nil
	}
	return r, err
}

func isInaccessible(err error) bool { return sqldb.IsStatementError(err) || sqldb.IsDenied(err) }

func (r *RelayState) read(ctx context.Context, s config.Source) error {
	db, _, err := OpenExistingDB(s)
	if err != nil {
		return err
	}
	defer db.Close() // nothing was written
	destinations := "select destination, max(epoch) > 0 from outbox_leases group by destination"
	if s.MySQL != nil {
		layout, err := migrate.ReadLayout(ctx, db)
		if err != nil {
			return err
		}
		r.RowLayout = layout != migrate.StreamLayout
		if r.RowLayout {
			destinations = `select destination, exists (select 1 from outbox_leases where epoch > 0)
				from outbox_sources where source = 'outbox_events' and destination <> ''`
		} else {
			// A conversion keeps the position of the row layout's destination, but not its epoch.
			destinations = "select destination, max(epoch) > 0 or max(base) > 0 from outbox_stream_leases group by destination"
		}
	}
	if err := r.readDestinations(ctx, db, destinations); err != nil {
		return err
	}
	return db.QueryRowContext(ctx, "select exists (select 1 from outbox_events)").Scan(&r.HasEvents)
}

func (r *RelayState) readDestinations(ctx context.Context, db *sql.DB, query string) error {
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		var name string
		var served bool
		if err := rows.Scan(&name, &served); err != nil {
			return err
		}
		r.Destinations = append(r.Destinations, name)
		r.Served = r.Served || served
	}
	slices.Sort(r.Destinations)
	return rows.Err()
}

func (r *RelayState) readOrigin(ctx context.Context, copies *config.Copies) error {
	*r = RelayState{Destinations: []string{copies.First.Name}, Served: true}
	db, dialect, err := OpenApplicationDB(copies.Origin)
	if err != nil {
		return err
	}
	defer db.Close() // nothing was written
	quote := capture.DB{DB: db, Dialect: dialect}.Quote
	schema, table := rowstore.CutName(copies.Origin.Table.Name)
	name := quote(table)
	if schema != "" {
		name = quote(schema) + "." + name
	}
	return db.QueryRowContext(ctx, "select exists (select 1 from "+name+")").Scan(&r.HasEvents)
}
