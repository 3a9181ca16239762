package drivers

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/migrate"
)

// UsesStreamLayout reports whether the set positions applies to a source: its configuration
// requires the stream layout, or its MySQL outbox has been converted or is being converted.
func UsesStreamLayout(ctx context.Context, db *sql.DB, s config.Source) (bool, error) {
	if !s.IsMySQLOutbox() || s.NeedsStreamLayout() {
		return s.NeedsStreamLayout(), nil
	}
	layout, err := migrate.ReadLayout(ctx, db)
	return err == nil && layout != migrate.RowLayout, err
}

// EnsureStreamLayout creates the native outbox of a MySQL database if it is missing, and gives it
// the stream layout. destinations are the ones that will read it; see migrate.ConvertOptions.
func EnsureStreamLayout(ctx context.Context, db *sql.DB, destinations []config.Destination) (migrate.Conversion, error) {
	var o migrate.ConvertOptions
	for _, d := range destinations {
		o.Destinations = append(o.Destinations, d.Name)
	}
	return migrate.Convert(ctx, db, o)
}

// ReadLayout connects to a MySQL source and returns the layout of its native outbox.
func ReadLayout(ctx context.Context, s config.Source) (migrate.Layout, error) {
	return mysqlDatabase{s.MySQL, s.Pool}.readLayout(ctx)
}

// requireStreamLayout refuses an outbox that migrate up has not converted yet.
func requireStreamLayout(ctx context.Context, s config.Source) error {
	layout, err := ReadLayout(ctx, s)
	if err != nil {
		return err
	}
	if err := layout.Require(migrate.StreamLayout); err != nil {
		return outrider.WithHint(fmt.Errorf("the configuration requires the stream layout, but %w", err), outrider.Hint(err))
	}
	return nil
}
