package archive

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/outrider-dev/outrider/store"
)

// Remove permanently deletes an archive: first its manifest, and then its data. It succeeds if
// either is already gone, so another call completes an interrupted one. It fails if the source's
// directory or the bucket does not exist. A bucket with versioning keeps the earlier versions.
func (a *Archive) Remove(ctx context.Context, name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("%w: %.128q is not the name of an archive", ErrConfig, name)
	}
	if err := a.remove(ctx, name); err != nil {
		return fmt.Errorf("remove archive %s: %w", name, err)
	}
	return nil
}

// remove tries every path that data can have, because the manifest may be gone, and an
// interrupted Upgrade leaves two files.
func (a *Archive) remove(ctx context.Context, name string) error {
	err := a.storage.remove(ctx, Manifest{Version: version1, Name: name, Format: JSONL})
	files, ok := a.storage.(fileStorage)
	if err != nil || !ok {
		return err
	}
	for _, version := range []int{version1, version2} {
		if err := files.removeFile(ctx, Manifest{Version: version, Name: name, Format: Parquet}.file()); err != nil {
			return err
		}
	}
	if dir, ok := files.(dirStorage); ok {
		return dir.syncRemovals()
	}
	return nil
}

// syncRemovals keeps files from reappearing after a power failure.
func (d dirStorage) syncRemovals() error {
	if err := syncDir(filepath.Join(d.path, parquetDir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return syncDir(d.path)
}

// removeEvents uses short transactions, because the archive of a partition can have millions of rows.
func (t tableStorage) removeEvents(ctx context.Context, name string) error {
	for {
		var first sql.NullInt64
		err := t.db.QueryRowContext(ctx, t.db.bind("select min(ordinal) from outbox_archive_events where archive = ?"), name).Scan(&first)
		if err != nil || !first.Valid {
			return err
		}
		result, err := t.db.ExecContext(ctx, t.db.bind("delete from outbox_archive_events where archive = ? and ordinal between ? and ?"),
			name, first.Int64, first.Int64+store.MaxRows-1)
		if err != nil {
			return err
		}
		if n, err := result.RowsAffected(); n == 0 { // a trigger or policy can ignore the statement
			return cmp.Or(err, errors.New("no row of outbox_archive_events was deleted"))
		}
	}
}
