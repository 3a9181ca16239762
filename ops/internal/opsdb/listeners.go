package opsdb

import (
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider"
)

// Listeners stores one record for each listener of a table. Package ops defines its content.
type Listeners struct{ *database }

// Listener is a row of outbox_listeners.
type Listener struct {
	Destination string
	// Version is 0 if the row does not exist yet.
	Version int64
	Record  string
}

// listenersReadable reads the catalog, because the server would log a failing query.
var listenersReadable = map[outrider.Dialect]string{
	outrider.Postgres: `select 1 from to_regclass('outbox_listeners') t where has_table_privilege(t, 'select')`,
	outrider.MySQL: `select 1 from information_schema.columns
		where table_schema = database() and table_name = 'outbox_listeners' and column_name = 'record' and instr(privileges, 'select') > 0`,
	outrider.SQLite: `select 1 from sqlite_schema where name = 'outbox_listeners'`,
}

// Readable reports whether outbox_listeners exists, and the role can read it.
func (d Listeners) Readable(ctx context.Context) (bool, error) {
	found, err := selectRows(ctx, d.database, func(one *int) []any { return []any{one} }, listenersReadable[d.dialect])
	return len(found) > 0, err
}

// List returns the listeners of a table, by name.
func (d Listeners) List(ctx context.Context, table string) ([]Listener, error) {
	return selectRows(ctx, d.database, func(l *Listener) []any { return []any{&l.Destination, &l.Version, &l.Record} },
		`select destination, version, record from outbox_listeners where table_name = ? order by destination`, table)
}

// Save stores l.Record as the version that follows l.Version. It reports false if another process has done so first.
func (d Listeners) Save(ctx context.Context, table string, l Listener) (saved bool, _ error) {
	err := d.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		if l.Version == 0 { // MySQL's count of affected rows does not show whether an INSERT found a duplicate
			_, err := d.exec(ctx, tx, `insert into outbox_listeners (table_name, destination, version, record) values (?, ?, 0, '') {unless listener exists}`,
				table, l.Destination)
			if err != nil {
				return err
			}
		}
		changed, err := d.exec(ctx, tx, `update outbox_listeners set version = version + 1, record = ? where table_name = ? and destination = ? and version = ?`,
			l.Record, table, l.Destination, l.Version)
		saved = changed > 0
		return err
	})
	return saved && err == nil, err
}
