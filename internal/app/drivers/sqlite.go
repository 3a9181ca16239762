package drivers

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// sqliteDatabase requires the driver of package service/sqlite, which also links the one that openDB names.
type sqliteDatabase struct {
	*config.SQLite
	drivers *driverkit.Set
}

func (c sqliteDatabase) openStore(ctx context.Context, table *rowstore.Table, _ bool, log *slog.Logger) (store.SQLStore, error) {
	return c.drivers.SQLite(ctx, c.SQLite, table, log)
}

// openDB uses the settings that the manual recommends for applications.
func (c sqliteDatabase) openDB(p purpose) (*sql.DB, error) {
	query := url.Values{"_txlock": {"immediate"}, "_pragma": {"synchronous(full)", fmt.Sprintf("busy_timeout(%d)", c.BusyTimeout.Milliseconds())}}
	mode := "&mode=rw"
	if p == forCreation {
		mode = "&mode=rwc&_pragma=journal_mode(wal)"
	}
	return sql.Open("sqlite", "file:"+(&url.URL{Path: string(c.Path)}).EscapedPath()+"?"+query.Encode()+mode)
}

func (sqliteDatabase) newPool(int) (none *connpool.Pool, _ error) { return none, nil }

func (sqliteDatabase) address() string { return "" }

func (sqliteDatabase) names() (database, schema string, err error) { return "", "", nil }

func (sqliteDatabase) locateTable(ctx context.Context, db *sql.DB, _, _ string) (file string, err error) {
	if err := db.QueryRowContext(ctx, `select file from pragma_database_list where name = 'main'`).Scan(&file); err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(file)
}
