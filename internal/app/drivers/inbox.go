package drivers

import (
	"context"
	"errors"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/migrate"
)

var errInboxOnly = outrider.WithHint(errors.New("the source has only an inbox, and no events or tasks"),
	"use the commands cleanup and doctor, with --config")

// CheckInbox returns an error unless a source that has only an inbox has the tables for its cleanup.
func CheckInbox(ctx context.Context, s config.Source) error {
	if err := CheckTables(ctx, s); err != nil {
		return explainLogin(s, err)
	}
	db, dialect, err := OpenExistingDB(s)
	if err != nil {
		return err
	}
	defer db.Close() // nothing was written
	return migrate.Check(ctx, db, migrate.Options{Dialect: dialect, Schema: s.PostgresSchema(), Set: migrate.Ops})
}
