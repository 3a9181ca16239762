package daemon

import (
	"database/sql"

	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/rowstore"
)

// OpenArchive returns the archives of a source, or of its tasks after src.OfTasks.
// It performs no I/O. db is the source's database, which only a table archive uses.
func OpenArchive(src config.Source, c *config.Archive, db *sql.DB) (*archive.Archive, error) {
	files := archive.Config{Source: src.Name}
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
		return archive.NewS3(archive.S3Config{
			Endpoint: c.S3.Endpoint, Region: c.S3.Region, Bucket: c.S3.Bucket, Prefix: c.S3.Prefix,
			AccessKeyID: c.S3.AccessKeyID.Reveal(), SecretAccessKey: c.S3.SecretAccessKey.Reveal(),
			AccessKeyIDSource: c.S3.AccessKeyID.Source(), SecretAccessKeySource: c.S3.SecretAccessKey.Source(),
		}, files)
	default:
		return archive.NewDir(string(c.Dir), files)
	}
}
