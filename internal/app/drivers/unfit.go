package drivers

import (
	"context"
	"log/slog"

	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/migrate"
)

// WarnOfUnfitColumns logs a warning for each column of an adopted table that cannot hold what is written to it.
func WarnOfUnfitColumns(ctx context.Context, s config.Source, maxAttempts int, log *slog.Logger) {
	if s.Table == nil || TableSet(s) != migrate.Rows || s.Table.Attempts+s.Table.Error+s.Table.Result+s.Table.ClaimedBy == "" {
		return
	}
	findings, err := unfitColumns(ctx, s, maxAttempts)
	if err != nil && ctx.Err() == nil {
		log.Warn("cannot check whether the mapped columns can hold their values", "error", err, "hint", "run outrider doctor")
	}
	for _, f := range findings {
		log.Warn(f.What, "code", "adopted-"+f.Name, "table", s.Table.Name, "detail", f.Evidence, "hint", f.Fix)
	}
}

func unfitColumns(ctx context.Context, s config.Source, maxAttempts int) ([]adopt.Finding, error) {
	ctx, cancel := context.WithTimeout(ctx, sqlCheckTimeout)
	defer cancel()
	db, dialect, err := OpenApplicationDB(s)
	if err != nil {
		return nil, err
	}
	defer db.Close() // nothing was written
	return adopt.UnfitColumns(ctx, db, dialect, *s.Table, maxAttempts)
}
