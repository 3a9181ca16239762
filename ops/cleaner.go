package ops

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// Config configures a Cleaner.
type Config struct {
	// DB connects to the database that is cleaned, with the same search path as
	// the store. On SQLite, set a busy timeout. Required.
	DB *sql.DB
	// Dialect of the database. Required.
	Dialect outrider.Dialect
	// Job identifies the lease, checkpoint, history and pause state. It must be the
	// same in all processes and differ between tables: use the table's name.
	// Required, except for an inbox.
	Job string
	// Owner names this process in the history. It need not be unique. Default: host:pid.
	Owner string
	// LeaseTTL is how long a crashed owner blocks the job. 0: 30 s. Minimum: 1 s.
	LeaseTTL time.Duration

	Policy Policy
	// Destinations must all be registered in the store before a run starts, because
	// a new destination can need old events. Otherwise the error is ErrNotJoined.
	// Leave it empty for tasks.
	Destinations []string

	// Logger receives the results of scheduled runs. Default: slog.Default().
	Logger *slog.Logger
	// Progress, if set, receives a run's totals after each batch, during back-off
	// and at the end. The run waits for it to return.
	Progress func(Run)
	// OnError, if set, receives each error of Cleaner.Run, including those that
	// prevent a run from starting and therefore never reach Progress.
	OnError func(error)
}

// Cleaner applies a Policy to one table. It is safe for concurrent use.
type Cleaner struct {
	cfg       Config
	db        *opsdb.DB
	store     store.SQLStore // nil for an inbox
	inboxKeep time.Duration
	now       func() time.Time // for blackout windows
}

// NewCleaner returns a Cleaner for the events or tasks in s. It does not query the database.
func NewCleaner(s store.SQLStore, c Config) (*Cleaner, error) {
	if s == nil {
		return nil, errors.New("ops: the store is nil")
	}
	return newCleaner(s, 0, c)
}

// NewInboxCleaner returns a Cleaner that deletes the inbox entries in c.DB that are
// older than keep. A message that arrives again after that is handled again. The
// periods and the archive of c.Policy do not apply. c.Job defaults to "inbox_events".
func NewInboxCleaner(keep time.Duration, c Config) (*Cleaner, error) {
	if keep < time.Second {
		return nil, fmt.Errorf("%w: the inbox period is %v; the minimum is 1s", ErrPolicy, keep)
	}
	c.Job = cmp.Or(c.Job, "inbox_events")
	return newCleaner(nil, keep, c)
}

func newCleaner(s store.SQLStore, inboxKeep time.Duration, c Config) (*Cleaner, error) {
	c.LeaseTTL = cmp.Or(c.LeaseTTL, 30*time.Second)
	switch {
	case c.DB == nil:
		return nil, errors.New("ops: Config.DB is required")
	case c.Job == "" || len(c.Job) > opsdb.MaxName:
		return nil, fmt.Errorf("ops: Config.Job must have 1 to %d bytes; use the table's name", opsdb.MaxName)
	case c.LeaseTTL < time.Second:
		return nil, fmt.Errorf("ops: Config.LeaseTTL is %v; the minimum is 1s", c.LeaseTTL)
	}
	if err := c.Policy.Validate(); err != nil {
		return nil, err
	}
	db, err := opsdb.New(c.DB, c.Dialect)
	if err != nil {
		return nil, fmt.Errorf("ops: Config.Dialect: %w", err)
	}
	host, _ := os.Hostname()
	c.Owner = cmp.Or(c.Owner, fmt.Sprintf("%s:%d", host, os.Getpid()))
	c.Logger = cmp.Or(c.Logger, slog.Default()).With("job", c.Job)
	c.Policy = c.Policy.withDefaults()
	return &Cleaner{cfg: c, db: db, store: s, inboxKeep: inboxKeep, now: time.Now}, nil
}

func (c *Cleaner) hasPeriod() bool { return c.inboxKeep > 0 || c.cfg.Policy.hasPeriod() }

// RunOptions modify a manual run.
type RunOptions struct {
	// DryRun counts what a run would delete and erase. It writes nothing, needs no
	// ops tables, and ignores pauses, blackout windows and pacing.
	DryRun bool
	// IgnoreBlackouts permits the run during a blackout window.
	IgnoreBlackouts bool
	// Release names a database as ErrArchivesProtected does. The run ends that database's records of pauses
	// and of longer periods, so that Policy.ArchiveKeep applies. Run.Released describes them, also in a dry run.
	Release string
	// By is the actor of a release in the audit log. Default: Config.Owner.
	By Actor
}

// RunOnce cleans up now, starting at the checkpoint of an unfinished run. The error
// is nil only if the run completed. If it could not start, for example with
// ErrBusy, ErrPaused, ErrBlackout or migrate.ErrMissing, the Run has no Outcome.
func (c *Cleaner) RunOnce(ctx context.Context, o RunOptions) (Run, error) {
	if !c.hasPeriod() {
		return Run{Job: c.cfg.Job}, fmt.Errorf("%w: no retention period is set", ErrPolicy)
	}
	r, err := c.execute(ctx, o, 0)
	if r.Outcome == "" && !o.DryRun { // a paused job must protect its archives too
		c.protectOrWarn(ctx)
	}
	return r, err
}

func (c *Cleaner) protectOrWarn(ctx context.Context) {
	if err := c.protect(ctx, ""); err != nil && ctx.Err() == nil {
		c.cfg.Logger.Warn("cannot update the protection of the archives", "error", err, "hint", outrider.Hint(err))
	}
}

// protect accepts a missing directory, which has no archive to protect.
func (c *Cleaner) protect(ctx context.Context, justWritten string) error {
	if _, err := protectArchives(ctx, c.db, c.cfg.Job, c.cfg.Policy, justWritten); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Pause stops the job in all processes until Resume is called. After it returns,
// no further event is deleted or erased, except in an expired archive whose removal has begun.
// Status reports by and reason, unless the job was already paused. The audit log has each pause.
func (c *Cleaner) Pause(ctx context.Context, by, reason string) error {
	return c.PauseAs(ctx, Actor{Name: cmp.Or(by, c.cfg.Owner)}, reason)
}

// PauseAs is Pause with the full identity for the audit log.
func (c *Cleaner) PauseAs(ctx context.Context, by Actor, reason string) error {
	return c.explain(ctx, "pause cleanup", c.setPaused(ctx, true, by, reason))
}

// Resume ends a pause, if there is one. The audit log records Config.Owner as the actor.
// If the pause still protects the archives, as after a failover, Resume logs the next step.
func (c *Cleaner) Resume(ctx context.Context) error {
	return c.ResumeAs(ctx, Actor{Name: c.cfg.Owner}, "")
}

// ResumeAs is Resume with an identity and a reason for the audit log.
func (c *Cleaner) ResumeAs(ctx context.Context, by Actor, reason string) error {
	return c.explain(ctx, "resume cleanup", c.setPaused(ctx, false, by, reason))
}

func (c *Cleaner) setPaused(ctx context.Context, paused bool, by Actor, reason string) error {
	if err := c.auditLog().setCleanupPaused(ctx, c.cfg.Job, paused, by, reason); err != nil {
		return err
	}
	if warning := recordPauseChange(ctx, c.db, c.cfg.Job, c.cfg.Policy); warning != "" {
		c.cfg.Logger.Warn("the protection of the archives needs attention", "warning", warning)
	}
	return nil
}

func (c *Cleaner) auditLog() *AuditLog {
	return &AuditLog{cfg: ServiceConfig{DB: c.cfg.DB, Dialect: c.cfg.Dialect, Table: c.cfg.Job}, db: c.db}
}

func (c *Cleaner) checkSchema(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return migrate.Check(ctx, c.cfg.DB, migrate.Options{Dialect: c.cfg.Dialect, Set: migrate.Ops})
}

func (c *Cleaner) checkDestinations(ctx context.Context) error {
	if c.store == nil || len(c.cfg.Destinations) == 0 {
		return nil
	}
	status, err := c.store.Status(ctx)
	if err != nil {
		return fmt.Errorf("list the destinations: %w", err)
	}
	for _, name := range c.cfg.Destinations {
		if !slices.ContainsFunc(status.Destinations, func(d store.DestinationStatus) bool { return d.Name == name }) {
			return outrider.WithHint(fmt.Errorf("%w: %q may still need old events", ErrNotJoined, name),
				"start a relay for the destination, or remove it from the configuration")
		}
	}
	return nil
}

// explain names the failed action, and reports missing tables as migrate.ErrMissing.
func (c *Cleaner) explain(ctx context.Context, action string, err error) error {
	if err == nil {
		return nil
	}
	if cause := c.checkSchema(ctx); errors.Is(cause, migrate.ErrMissing) {
		err = cause
	}
	return fmt.Errorf("%s: %w", action, err)
}
