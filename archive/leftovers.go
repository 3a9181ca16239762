package archive

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// generatedName matches the name that Write gives an archive, at the start of a file's name.
var generatedName = regexp.MustCompile(`^\d{8}T\d{6}\.\d{6}Z-[A-Z2-7]{10}`)

// ListLeftovers returns what interrupted calls of Write and Upgrade have left: temporary files, and data
// without a manifest. Either can contain events. The results are sorted paths in the source's directory, or
// values of outbox_archive_events.archive. They omit archives that were begun at or after before, unless that is zero.
func (a *Archive) ListLeftovers(ctx context.Context, before time.Time) ([]string, error) {
	var paths []string
	var err error
	switch s := a.storage.(type) {
	case fileStorage:
		paths, err = leftoverFiles(ctx, s)
	case tableStorage:
		paths, err = s.leftoverRows(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("list incomplete archives: %w", err)
	}
	slices.Sort(paths)
	return slices.DeleteFunc(paths, func(path string) bool {
		return !before.IsZero() && strings.TrimPrefix(path, parquetDir) >= before.UTC().Format(nameTime)
	}), nil
}

func leftoverFiles(ctx context.Context, s fileStorage) (paths []string, _ error) {
	parquetFiles, err := s.list(ctx, parquetDir) // first, because a manifest is written after its data
	if err != nil {
		return nil, err
	}
	files, err := s.list(ctx, "")
	if err != nil {
		return nil, err
	}
	slices.Sort(files)
	for dir, names := range map[string][]string{"": files, parquetDir: parquetFiles} {
		for _, file := range names {
			name := generatedName.FindString(file)
			_, complete := slices.BinarySearch(files, name+manifestSuffix)
			if name != "" && (!complete || strings.HasSuffix(file, ".tmp")) {
				paths = append(paths, dir+file)
			}
		}
	}
	return paths, nil
}

// leftoverRows covers all sources, because only a manifest names the source. It reads one index entry
// per archive. MySQL and SQLite do that for DISTINCT, whereas PostgreSQL needs a recursion.
func (t tableStorage) leftoverRows(ctx context.Context) ([]string, error) {
	distinct := `with with_rows (archive) as (select distinct archive from outbox_archive_events)`
	if t.db.dialect == outrider.Postgres {
		distinct = `with recursive with_rows (archive) as (select min(archive) from outbox_archive_events union all
			select (select min(archive) from outbox_archive_events where archive > s.archive) from with_rows s where s.archive is not null)`
	}
	rows, err := t.db.QueryContext(ctx, distinct+`
		select archive from with_rows where archive is not null and archive not in (select name from outbox_archives)`)
	if err != nil {
		return nil, withTableHint(err)
	}
	return sqldb.Collect(rows, sqldb.OneColumn[string])
}
