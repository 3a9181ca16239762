package drivers

import (
	"context"
	"database/sql"
	"time"

	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
)

// OpenArchive returns the archives of a source, or of its tasks after src.OfTasks.
// It performs no I/O. db is the source's database, which only a table archive uses.
func OpenArchive(src config.Source, c *config.Archive, db *sql.DB) (*archive.Archive, error) {
	drivers := driverkit.Of(src.Drivers)
	files := archive.Config{Source: src.Name, Parquet: drivers.Parquet}
	if src.Table == &rowstore.OutboxTasks {
		files.Source += ".tasks" // source names contain no dots
	}
	if c.Format == "parquet" {
		files.Format = archive.Parquet
	}
	switch {
	case c.Table:
		return archive.NewTable(db, src.Dialect(), files.Source)
	case c.S3 != nil:
		var keys driverkit.AWSKeySource
		if c.S3.AWS != nil {
			keys = drivers.AWSKeys(c.S3.AWS, c.S3.Region)
		}
		bucket, err := drivers.S3(c.S3, keys)
		if err != nil {
			return nil, err
		}
		return archive.NewBucket(bucket, files)
	default:
		return archive.NewDir(string(c.Dir), files)
	}
}

// CheckStoredFormats returns a driverkit.Missing if a program without the Parquet driver has archives
// in that format, which a replay could not read. A location that cannot be listed in time is no
// error, because delivery must not depend on the archive.
func CheckStoredFormats(ctx context.Context, c *config.Config) error {
	if driverkit.Of(c.Drivers).Parquet != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(5*time.Second))
	defer cancel()
	for _, src := range c.Sources {
		if src.Retention == nil || src.Retention.Archive == nil || src.Retention.Archive.Table {
			continue
		}
		tasks := src
		tasks.OfTasks()
		for _, table := range []config.Source{src, tasks} {
			a, err := OpenArchive(table, src.Retention.Archive, nil)
			if err != nil {
				continue // Check reports it with its line
			}
			if found, _ := a.HasParquetFiles(ctx); found {
				return driverkit.Missing{"parquet": "the archive of source " + src.Name + ", which has Parquet files,"}
			}
		}
	}
	return nil
}

// archiveCatalog implements ops.ArchiveCatalog and its optional interfaces.
type archiveCatalog struct {
	archive *archive.Archive
	err     error // from opening it
}

func newArchiveCatalog(src config.Source, db *sql.DB) ops.ArchiveCatalog {
	if src.Retention == nil || src.Retention.Archive == nil {
		return nil
	}
	a, err := OpenArchive(src, src.Retention.Archive, db)
	return archiveCatalog{a, err}
}

func (c archiveCatalog) List(ctx context.Context) ([]string, error) {
	if c.err != nil {
		return nil, c.err
	}
	return c.archive.List(ctx)
}

func (c archiveCatalog) Describe(ctx context.Context, name string) (ops.ArchiveInfo, error) {
	if c.err != nil {
		return ops.ArchiveInfo{}, c.err
	}
	return DescribeArchive(ctx, c.archive, name)
}

func (c archiveCatalog) ListWithoutData(ctx context.Context) ([]string, error) {
	if c.err != nil {
		return nil, c.err
	}
	return c.archive.ListWithoutData(ctx)
}

func (c archiveCatalog) CheckWrite(ctx context.Context) error {
	if c.err != nil {
		return c.err
	}
	return c.archive.CheckWrite(ctx)
}

// DescribeArchive reads a manifest. After an error, only the name is set.
func DescribeArchive(ctx context.Context, a *archive.Archive, name string) (ops.ArchiveInfo, error) {
	m, err := a.Manifest(ctx, name)
	return ops.ArchiveInfo{
		Name: name, Version: m.Version, Source: m.Source, Format: string(m.Format), ArchivedAt: m.ArchivedAt,
		Bytes: m.Bytes, SHA256: m.SHA256, Events: m.Events, EventsSHA256: m.EventsSHA256,
		Rows: ops.ArchiveRange(m.Rows), IDs: ops.ArchiveRange(m.IDs), Created: ops.ArchiveRange(m.Created),
	}, err
}
