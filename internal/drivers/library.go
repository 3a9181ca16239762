package drivers

import (
	"context"
	"log/slog"

	"github.com/outrider-dev/outrider/internal/adopt/library"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/rowstore"
)

// WarnOfLibraryRows logs a warning if a relay would finish rows that a known library keeps for the
// application. It reads only the table's definition, because such rows can appear at any time.
func WarnOfLibraryRows(ctx context.Context, s config.Source, log *slog.Logger) {
	if s.Table == nil || s.Table.Where != "" || s.IsTasks() {
		return
	}
	switch l, err := libraryOf(ctx, s); {
	case err != nil && ctx.Err() == nil:
		log.Warn("cannot check whether the table belongs to a known library", "error", err, "hint", "run outrider doctor")
	case l == nil:
	case l.Shared:
		log.Warn("the mapping has no where, so the relay also sends and finishes any rows that the library keeps for the application; their work is then lost",
			"code", "adopted-library-rows", "table", s.Table.Name, "library", l.Name, "hint", "add the where that outrider adopt prints for this table")
	case l.Jobs:
		log.Warn("the rows are jobs, and the library's workers do not run a job that the relay has finished",
			"code", "adopted-jobs", "table", s.Table.Name, "library", l.Name, "hint", "run outrider doctor")
	}
}

// libraryOf returns the library that owns the mapped table of a source, or nil.
func libraryOf(ctx context.Context, s config.Source) (*library.Library, error) {
	ctx, cancel := context.WithTimeout(ctx, sqlCheckTimeout)
	defer cancel()
	db, dialect, err := openTableDB(s)
	if err != nil {
		return nil, err
	}
	defer db.Close() // nothing was written
	columns, err := rowstore.Columns(ctx, db, dialect, s.Table.Name)
	return library.Recognize(columns), err
}
