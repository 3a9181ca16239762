package drivers

import (
	"cmp"
	"context"
	"database/sql"
	"log/slog"
	"os"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/internal/text/shell"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// database is what differs between the databases of sources.
type database interface {
	// openStore opens a mapped table, or the native outbox if table is nil. With inspect, the
	// store runs no relay.
	openStore(ctx context.Context, table *rowstore.Table, inspect bool, log *slog.Logger) (store.SQLStore, error)
	// openDB does not connect.
	openDB(purpose) (*sql.DB, error)
	// newPool returns the pool for a process, or nil if the database needs none.
	newPool(resident int) (*connpool.Pool, error)
	// names returns the database and the schema that the DSN selects. Either can be empty.
	names() (database, schema string, err error)
	// address returns where the DSN points, without the password. It is empty for a file or an invalid DSN.
	address() string
	// locateTable identifies the server, database and schema of a table, regardless of how the DSN spells them.
	locateTable(ctx context.Context, db *sql.DB, schema, table string) (string, error)
}

// purpose is what a *sql.DB is opened for.
type purpose int

const (
	// forOperations uses the process's pool if there is one, and makes the server end idle transactions.
	forOperations purpose = iota
	// forMigrations has connections of its own, without that limit.
	forMigrations
	// forCreation is forMigrations, but also creates a missing SQLite file.
	forCreation
)

// OpenStore checks the schema and the privileges of a source, and opens its store for a relay.
func OpenStore(ctx context.Context, s config.Source, log *slog.Logger) (store.SQLStore, error) {
	ctx = withPool(ctx, s, deliveryClass(s))
	if err := checkLogCaptureSession(ctx, s); err != nil {
		return nil, explainLogin(s, err)
	}
	return openStore(ctx, s, relayPrivileges(s), false, log)
}

// OpenInspector is OpenStore for operator commands. It does not wait for a locked table or a
// server that does not respond.
func OpenInspector(ctx context.Context, s config.Source, log *slog.Logger) (st store.SQLStore, err error) {
	err = guard(withPool(ctx, s, connpool.Background), s, func(ctx context.Context) (err error) {
		st, err = openStore(ctx, s, ToInspect, true, log)
		return err
	})
	if err != nil && st != nil {
		_ = st.Close() // err is the error to report
		return nil, err
	}
	return st, err
}

// guard is dbcheck.Server.Guard for a source. It connects only if work is slow.
func guard(ctx context.Context, s config.Source, work func(context.Context) error) error {
	db, dialect, err := OpenExistingDB(s)
	if err != nil {
		return work(ctx) // it reports the error with a hint
	}
	defer db.Close()
	return dbcheck.Server{DB: db, Dialect: dialect}.Guard(ctx, tableName(s), work)
}

func openStore(ctx context.Context, s config.Source, want Privileges, inspect bool, log *slog.Logger) (store.SQLStore, error) {
	if s.InboxOnly() {
		return nil, errInboxOnly
	}
	if err := checkSchema(ctx, s, want); err != nil {
		return nil, explainLogin(s, err)
	}
	if !inspect && s.NeedsStreamLayout() {
		if err := requireStreamLayout(ctx, s); err != nil {
			return nil, Explain(err)
		}
	}
	if !inspect && s.Copies != nil {
		if err := checkFirstDestination(ctx, s.Copies); err != nil {
			return nil, Explain(err)
		}
	}
	st, err := databaseOf(s).openStore(ctx, s.Table, inspect, log)
	if err != nil {
		return nil, Explain(err)
	}
	return st, nil
}

func checkSchema(ctx context.Context, s config.Source, want Privileges) error {
	if s.Copies != nil {
		if err := requireCopySchema(ctx, s.Copies); err != nil {
			return err
		}
	}
	db, dialect, err := OpenExistingDB(s)
	if err != nil {
		return err
	}
	defer db.Close() // nothing was written
	if s.SQLite != nil {
		if _, err := os.Stat(string(s.SQLite.Path)); err != nil {
			return outrider.WithHint(err, "check the path, or create the database with: outrider migrate up --db "+shell.Quote("sqlite:"+string(s.SQLite.Path)))
		}
	}
	if isPostgresStream(s) {
		if err := checkPrivileges(ctx, db, s.PostgresSchema(), want); err != nil {
			return err
		}
	}
	return migrate.Check(ctx, db, migrate.Options{Dialect: dialect, Schema: s.PostgresSchema(), Set: TableSet(s)})
}

func isPostgresStream(s config.Source) bool {
	return s.Postgres != nil && TableSet(s) == migrate.Stream
}

// TableSet returns the migration set that a source needs.
func TableSet(s config.Source) migrate.Set {
	if s.InboxOnly() {
		return migrate.Inbox
	}
	if s.Table != nil {
		return migrate.Set(s.Table.Set())
	}
	return migrate.Stream
}

// tableName returns the table of a source's events, or of its tasks after src.OfTasks, or else its inbox.
func tableName(src config.Source) string {
	if src.InboxOnly() {
		return "inbox_events"
	}
	return cmp.Or(src.TableName(), "outbox_events")
}

// OpenDB opens a source's database for migrations and plain statements. It creates a missing SQLite file.
func OpenDB(s config.Source) (*sql.DB, outrider.Dialect, error) {
	db, err := databaseOf(s).openDB(forCreation)
	return db, s.Dialect(), err
}

// OpenMigrationDB is like OpenDB, but neither creates a SQLite file nor changes its journal mode.
func OpenMigrationDB(s config.Source) (*sql.DB, outrider.Dialect, error) {
	db, err := databaseOf(s).openDB(forMigrations)
	return db, s.Dialect(), err
}

// OpenExistingDB is like OpenMigrationDB, but for all other work. The server ends its idle
// transactions, and it borrows from the source's pool as connpool.Background.
func OpenExistingDB(s config.Source) (*sql.DB, outrider.Dialect, error) {
	db, err := databaseOf(s).openDB(forOperations)
	return db, s.Dialect(), err
}

// OpenApplicationDB is like OpenExistingDB, but resolves names as the application does, regardless of the schema setting.
func OpenApplicationDB(s config.Source) (*sql.DB, outrider.Dialect, error) {
	return OpenExistingDB(withoutSchema(s))
}

// openTableDB opens the pool that resolves tableName(s).
func openTableDB(s config.Source) (*sql.DB, outrider.Dialect, error) {
	if TableSet(s) == migrate.Rows {
		return OpenApplicationDB(s)
	}
	return OpenExistingDB(s)
}

// OwnSchema returns the MySQL database of a source, or its PostgreSQL schema setting.
func OwnSchema(s config.Source) (string, error) {
	if s.MySQL == nil {
		return s.PostgresSchema(), nil
	}
	database, _, err := databaseOf(s).names()
	return database, err
}

// Deployment derives the input of migrate grants from a source of c. It does not connect.
func Deployment(c *config.Config, s config.Source) (d grants.Deployment, err error) {
	r, onlyTasks := s.Retention, s.Table == &rowstore.OutboxTasks
	d = grants.Deployment{Dialect: s.Dialect(), Features: map[grants.Feature]bool{
		grants.Outbox:     !onlyTasks && !s.InboxOnly(),
		grants.Tasks:      onlyTasks || r != nil && r.Tasks != nil || !s.TasksOnly() && len(c.WorkersOf(s.Name)) > 0,
		grants.Schedules:  slices.ContainsFunc(c.WorkersOf(s.Name), config.Worker.StatesSchedules),
		grants.Batches:    slices.ContainsFunc(c.WorkersOf(s.Name), config.Worker.HasFailureHandlers),
		grants.Declared:   slices.ContainsFunc(c.WorkersOf(s.Name), config.Worker.DeclaresSchedules),
		grants.Ops:        r != nil || s.Operations != nil || s.Captured != nil,
		grants.Retention:  r != nil,
		grants.Inbox:      r != nil && r.Inbox > 0,
		grants.Positions:  s.NeedsStreamLayout(),
		grants.Insert:     s.Heartbeat != nil,
		grants.Doorbell:   s.Postgres != nil && s.Postgres.Doorbell,
		grants.Capture:    s.Captured != nil,
		grants.LogCapture: s.Captured != nil && s.Capture == "log",
	}}
	if s.Captured != nil {
		d.Captured = s.Captured.Name
	}
	if !onlyTasks {
		d.Table = s.Table
	}
	d.Database, d.Schema, err = databaseOf(s).names()
	d.TableSchema, d.CreateSchema = applicationSchema(s), s.PostgresSchema() != ""
	if d.Copies = s.Copies != nil; d.Copies && s.MySQL != nil && err == nil {
		d.TableDatabase, err = OwnSchema(s.Copies.Origin)
	}
	return d, err
}
