package drivers

import (
	"context"
	"database/sql"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
)

// ReadsOutbox reports whether a destination of c reads outbox_events in the database and schema of src.
func ReadsOutbox(c *config.Config, src config.Source) bool {
	return slices.ContainsFunc(c.Sources, func(s config.Source) bool {
		return TableSet(s) != migrate.Rows && len(c.DestinationsOf(s.Name)) > 0 && s.SameDatabase(src) && s.PostgresSchema() == src.PostgresSchema()
	})
}

// UnreadEvents reports events in outbox_events if no process has registered a destination for them.
// A destination keeps its leases until it is retired, so the check reads at most one row of each table.
func UnreadEvents(ctx context.Context, db *sql.DB, src config.Source) ([]ops.Finding, error) {
	ctx, cancel := context.WithTimeout(ctx, sqlCheckTimeout)
	defer cancel()
	state, err := migrate.Versions(ctx, db, migrate.Options{Dialect: src.Dialect(), Schema: src.PostgresSchema(), Set: migrate.Stream})
	if err != nil || state.Version == 0 {
		return nil, err
	}
	leases := "outbox_leases"
	if src.MySQL != nil {
		if layout, err := migrate.ReadLayout(ctx, db); err != nil {
			return nil, err
		} else if layout == migrate.StreamLayout {
			leases = "outbox_stream_leases"
		}
	}
	var unread bool
	err = db.QueryRowContext(ctx, "select not exists (select 1 from "+leases+") and exists (select 1 from outbox_events)").Scan(&unread)
	if err != nil || !unread {
		return nil, err
	}
	f := ops.Finding{Code: "events-unread", Message: "outbox_events has events, but no destination, so they are not sent",
		Fix: "run a relay with a destination for outbox_events"}
	if TableSet(src) == migrate.Rows {
		f.Message += "; this source reads only " + src.Table.Name + ", which Outrider's clients do not write"
		f.Fix = "insert into " + src.Table.Name + " with the application's own SQL; to send these events, add a source without table, and a destination"
	}
	return []ops.Finding{f}, nil
}

func (s sourceChecks) unreadEvents(ctx context.Context) ([]ops.Finding, error) {
	findings, err := UnreadEvents(ctx, s.db, s.source)
	if sqldb.IsDenied(err) { // the role needs no privileges on a table that it does not serve
		return nil, nil
	}
	return findings, err
}
