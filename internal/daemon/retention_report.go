package daemon

import (
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/ops"
)

// tableName returns the table of a source's events, or of its tasks after src.OfTasks.
func tableName(src config.Source) string {
	if src.Table != nil {
		return src.Table.Name
	}
	return "outbox_events"
}

// WithRetention calls use with the cleanup jobs of a source. It opens no store, so that
// cleanup can be paused whatever state the tables are in.
func WithRetention(c *config.Config, src config.Source, use func(*ops.Retention) error) error {
	db, dialect, err := LookDB(src)
	if err != nil {
		return err
	}
	defer db.Close()
	cfg := ops.ServiceConfig{DB: db, Dialect: dialect, Source: src.Name, Table: tableName(src), Redact: c.Redact}
	if src.Retention != nil && src.Retention.Archive != nil {
		cfg.ArchiveCatalog = newArchiveCatalog(src, db)
	}
	retention, err := ops.NewRetention(cfg)
	if err != nil {
		return err
	}
	return explain(use(retention))
}

// describeRetention gives cfg the policy and the archives of a source's table.
func describeRetention(cfg *ops.ServiceConfig, c *config.Config, src config.Source) {
	cfg.Retention = &ops.Policy{}
	for _, job := range CleanupJobs(c, src) { // after OfTasks, the later job has the periods of tasks
		if job.Table == tableName(src) && (!cfg.Tasks || src.TasksOnly() || src.Retention.Tasks != nil) {
			*cfg.Retention, _ = job.policy(cfg.DB) // the catalog reports an archive that cannot be opened
		}
	}
	if src.Retention != nil && src.Retention.Archive != nil {
		cfg.ArchiveCatalog = newArchiveCatalog(src, cfg.DB)
	}
}

// archiveCatalog implements ops.ArchiveCatalog.
type archiveCatalog struct {
	archive *archive.Archive
	err     error // from opening it
}

func newArchiveCatalog(src config.Source, db *sql.DB) archiveCatalog {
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

// DescribeArchive reads a manifest. After an error, only the name is set.
func DescribeArchive(ctx context.Context, a *archive.Archive, name string) (ops.ArchiveInfo, error) {
	m, err := a.Manifest(ctx, name)
	return ops.ArchiveInfo{
		Name: name, Version: m.Version, Source: m.Source, Format: string(m.Format), ArchivedAt: m.ArchivedAt,
		Bytes: m.Bytes, SHA256: m.SHA256, Events: m.Events, EventsSHA256: m.EventsSHA256,
		Rows: ops.ArchiveRange(m.Rows), IDs: ops.ArchiveRange(m.IDs), Created: ops.ArchiveRange(m.Created),
	}, err
}
