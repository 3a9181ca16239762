package opsdb

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider"
)

// Archives records the archives that retention has written.
type Archives struct{ *database }

// ArchiveRecord is an archive that cleanup has written and verified.
type ArchiveRecord struct {
	Name       string
	Events     int64
	ArchivedAt time.Time
}

// ArchiveRecordAccess is what the role can do with outbox_archive_records. Both fields are
// false if the table does not exist.
type ArchiveRecordAccess struct{ Read, Insert bool }

// archiveRecordAccess reads the catalog, because the server would log a failing query.
var archiveRecordAccess = map[outrider.Dialect]string{
	outrider.Postgres: `select has_table_privilege(t, 'select'), has_table_privilege(t, 'insert')
		from to_regclass('outbox_archive_records') t where t is not null`,
	outrider.MySQL: `select instr(privileges, 'select') > 0, instr(privileges, 'insert') > 0 from information_schema.columns
		where table_schema = database() and table_name = 'outbox_archive_records' and column_name = 'name'`,
	outrider.SQLite: `select 1, 1 from sqlite_schema where name = 'outbox_archive_records'`,
}

// Access checks the table and the role's privileges.
func (d Archives) Access(ctx context.Context) (ArchiveRecordAccess, error) {
	found, err := selectRows(ctx, d.database, func(a *ArchiveRecordAccess) []any { return []any{&a.Read, &a.Insert} }, archiveRecordAccess[d.dialect])
	if len(found) == 0 {
		return ArchiveRecordAccess{}, err
	}
	return found[0], err
}

// Add stores the name of an archive of a table's events. Its time is the later of the host's and the
// database's, so that correcting a clock that was behind does not make the archive expire early.
func (d Archives) Add(ctx context.Context, table, name string, events int64, host time.Time) error {
	latest := "greatest"
	if d.dialect == outrider.SQLite {
		latest = "max"
	}
	return d.execAlone(ctx, `insert into outbox_archive_records (table_name, name, events, archived_at) values (?, ?, ?, `+latest+`({now}, ?))`,
		table, storable(name, MaxName), events, host.UnixMicro())
}

// List lists the recorded archives of a table, by name.
func (d Archives) List(ctx context.Context, table string) ([]ArchiveRecord, error) {
	return selectRows(ctx, d.database, func(r *ArchiveRecord) []any { return []any{&r.Name, &r.Events, micros{&r.ArchivedAt}} },
		`select name, events, archived_at from outbox_archive_records where table_name = ? order by name`, table)
}

// Delete removes the records of at most 1,000 archives.
func (d Archives) Delete(ctx context.Context, tx outrider.Execer, table string, names []string) error {
	args := []any{table}
	query := `delete from outbox_archive_records where table_name = ? and name in ` + inList(&args, names)
	_, err := d.exec(ctx, tx, query, args...)
	return err
}
