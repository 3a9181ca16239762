package drivers

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// CleanupJob is the configured retention of one table.
type CleanupJob struct {
	Source config.Source
	// Table also identifies the job in the ops tables.
	Table string

	periods      store.Periods
	payloads     time.Duration
	inbox        time.Duration // set only for the inbox, which has no store
	destinations []string
	sameNamed    []config.Source // other sources that may map the table
}

// CleanupJobs returns a job for each table of a source that has a retention period.
func CleanupJobs(c *config.Config, src config.Source) (jobs []CleanupJob) {
	r := src.Retention
	if r == nil {
		return nil
	}
	if r.CoversEvents() {
		job := CleanupJob{Source: src, Table: tableName(src), payloads: r.Payloads, sameNamed: sameNamedSources(c, src),
			periods: store.Periods{Published: r.Published, Discarded: r.Discarded}}
		// Only a stream sends delivered events again to a new destination.
		for _, d := range c.Destinations {
			if src.Table == nil && d.Source == src.Name {
				job.destinations = append(job.destinations, d.Name)
			}
		}
		jobs = append(jobs, job)
	}
	if t := r.Tasks; t != nil {
		tasks := src
		tasks.OfTasks()
		jobs = append(jobs, CleanupJob{Source: tasks, Table: tasks.Table.Name, payloads: t.Payloads, sameNamed: sameNamedSources(c, tasks),
			periods: store.Periods{Published: t.Done, Discarded: t.Discarded}})
	}
	if r.Inbox > 0 {
		jobs = append(jobs, CleanupJob{Source: src, Table: "inbox_events", inbox: r.Inbox})
	}
	return jobs
}

// Cleaner is an ops.Cleaner that owns its connections.
type Cleaner struct {
	*ops.Cleaner
	db    *sql.DB
	store store.SQLStore // nil for the inbox
}

// Close closes the connections.
func (c *Cleaner) Close() {
	if c.store != nil {
		_ = c.store.Close() // every batch has already committed or failed
	}
	c.db.Close()
}

// Open connects to the job's database. The callbacks are those of ops.Config and can be nil.
func (j CleanupJob) Open(ctx context.Context, log *slog.Logger, progress func(ops.Run), onError func(error)) (_ *Cleaner, err error) {
	if err := j.checkUnshared(ctx); err != nil {
		return nil, err
	}
	db, dialect, err := OpenExistingDB(j.Source)
	if err != nil {
		return nil, err
	}
	c := &Cleaner{db: db}
	defer func() {
		if err != nil {
			c.Close()
		}
	}()
	cfg := ops.Config{DB: db, Dialect: dialect, Job: j.Table, Destinations: j.destinations,
		LeaseTTL: j.Source.Retention.LeaseTTL, Logger: log, Progress: progress, OnError: onError}
	if cfg.Policy, err = j.policy(db); err != nil {
		return nil, err
	}
	if j.inbox > 0 {
		if err := migrate.Check(ctx, db, migrate.Options{Dialect: dialect, Schema: j.Source.PostgresSchema(), Set: migrate.Inbox}); err != nil {
			return nil, err
		}
		c.Cleaner, err = ops.NewInboxCleaner(j.inbox, cfg)
		return c, err
	}
	if c.store, err = OpenInspector(ctx, j.Source, log); err != nil {
		return nil, err
	}
	if !c.store.Capabilities().FanOut { // MySQL's row layout
		cfg.Destinations = nil
	}
	c.Cleaner, err = ops.NewCleaner(c.store, cfg)
	return c, err
}

func (j CleanupJob) policy(db *sql.DB) (ops.Policy, error) {
	r := j.Source.Retention
	p := ops.Policy{
		Published: j.periods.Published, Discarded: j.periods.Discarded, Payloads: j.payloads,
		Interval: r.Every, Batch: r.BatchSize, Share: float64(r.BusyPercent) / 100,
		MaxLatency: r.MaxLatency, MaxReplicationLag: r.MaxReplicationLag,
	}
	for _, b := range r.Blackouts {
		w, err := b.Window()
		if err != nil {
			return p, err
		}
		p.Blackouts = append(p.Blackouts, w)
	}
	if r.Archive != nil && j.inbox == 0 {
		a, err := OpenArchive(j.Source, r.Archive, db)
		if err != nil {
			return p, fmt.Errorf("open the archive: %w", err)
		}
		p.Archive, p.ArchiveKeep, p.DatabaseAddress = a, r.Archive.Keep, databaseOf(j.Source).address()
	}
	return p, nil
}

// WithRetention calls use with the cleanup jobs of a source. It opens no store, so that
// cleanup can be paused whatever state the tables are in.
func WithRetention(c *config.Config, src config.Source, use func(*ops.Retention) error) error {
	db, dialect, err := OpenExistingDB(src)
	if err != nil {
		return err
	}
	defer db.Close()
	cfg := ops.ServiceConfig{DB: db, Dialect: dialect, Source: src.Name, Table: tableName(src), Redact: c.Redact}
	if len(c.Destinations)+len(c.Workers) > 0 || src.Retention != nil { // --db has no configuration
		describeRetention(&cfg, c, src)
	}
	retention, err := ops.NewRetention(cfg)
	if err != nil {
		return err
	}
	return Explain(use(retention))
}

// describeRetention gives cfg the policy and the archives of a source's table.
func describeRetention(cfg *ops.ServiceConfig, c *config.Config, src config.Source) {
	cfg.Retention = &ops.Policy{}
	for _, job := range CleanupJobs(c, src) { // after OfTasks, the later job has the periods of tasks
		if job.Table == tableName(src) && (!cfg.Tasks || src.TasksOnly() || src.Retention.Tasks != nil) {
			*cfg.Retention, _ = job.policy(cfg.DB) // the catalog reports an archive that cannot be opened
		}
	}
	cfg.ArchiveCatalog, cfg.Inbox = newArchiveCatalog(src, cfg.DB), src.InboxPeriod()
	cfg.Cleanup = sourceCleanup(c, src.Name, cfg.DB)
}

// sourceCleanup describes all tables of a source, whichever of them a caller has selected.
func sourceCleanup(c *config.Config, name string, db *sql.DB) *ops.SourceCleanup {
	i := slices.IndexFunc(c.Sources, func(s config.Source) bool { return s.Name == name })
	if i < 0 {
		return nil
	}
	src := c.Sources[i]
	cleanup := &ops.SourceCleanup{Policies: map[string]ops.Policy{tableName(src): {}}}
	for _, table := range c.WithTaskTables(src) {
		cleanup.Policies[tableName(table)] = ops.Policy{}
	}
	for _, job := range CleanupJobs(c, src) {
		cleanup.Policies[job.Table], _ = job.policy(db) // a pause warns of archives that it cannot protect
	}
	for _, other := range c.Sources {
		if other.Name != name && other.SameDatabase(src) && other.PostgresSchema() == src.PostgresSchema() {
			for _, job := range CleanupJobs(c, other) {
				cleanup.OtherTables = append(cleanup.OtherTables, job.Table)
			}
		}
	}
	return cleanup
}

// sameNamedSources returns the other sources that may map the table of src.
func sameNamedSources(c *config.Config, src config.Source) (others []config.Source) {
	_, table := rowstore.CutName(tableName(src))
	for _, other := range c.Sources {
		_, name := rowstore.CutName(tableName(other))
		mapped := src.Table != nil || other.Table != nil
		if mapped && src.Table != &rowstore.OutboxTasks && other.Name != src.Name && other.Dialect() == src.Dialect() && strings.EqualFold(name, table) {
			others = append(others, other)
		}
	}
	return others
}

// checkUnshared refuses a table that another source maps. A row that is finished for one
// mapping can be pending for the other.
func (j CleanupJob) checkUnshared(ctx context.Context) error {
	if len(j.sameNamed) == 0 {
		return nil
	}
	own, err := locateTable(ctx, j.Source)
	if err != nil {
		return err
	}
	for _, other := range j.sameNamed {
		location, err := locateTable(ctx, other)
		// An unreachable shard with the same mapping must not stop the cleanup of the others.
		if err != nil && !reflect.DeepEqual(other.Table, j.Source.Table) {
			return fmt.Errorf("check whether source %s maps the same table: %w", other.Name, err)
		}
		if err == nil && location == own {
			return outrider.WithHint(fmt.Errorf("source %s maps the same table, and cleanup could delete rows that it has not delivered", other.Name),
				"map each table in only one source")
		}
	}
	return nil
}

func locateTable(ctx context.Context, src config.Source) (string, error) {
	db, _, err := openTableDB(src)
	if err != nil {
		return "", err
	}
	defer db.Close()
	schema, table := rowstore.CutName(tableName(src))
	return databaseOf(src).locateTable(ctx, db, schema, table)
}
