// Package migration has the commands that change the schema: migrate and capture.
package migration

import (
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/migrate"
)

// Migrate is the command migrate.
type Migrate struct {
	Up       migrateUpCmd       `cmd:"" help:"Create the tables or upgrade them to the latest version."`
	Status   migrateStatusCmd   `cmd:"" help:"Show the applied migrations, and check whether this release would start."`
	Down     migrateDownCmd     `cmd:"" help:"Revert migrations, as before a rollback. Fails if that would drop tables that contain events."`
	Truncate migrateTruncateCmd `cmd:"" help:"Empty all of Outrider's tables in a test database."`
	Bell     migrateBellCmd     `cmd:"" name:"doorbell" help:"Enable or disable the optional LISTEN/NOTIFY trigger that wakes idle relays (PostgreSQL)."`
	Grants   migrateGrantsCmd   `cmd:"" help:"Print the GRANT statements that each database role needs."`
	SQL      migrateSQLCmd      `cmd:"" name:"sql" help:"Print the migration SQL and the INSERT statement that enqueues an event."`
}

// schema are the options that all of them share.
type schema struct {
	selection.Flags
	Dialect string `placeholder:"KIND" help:"SQL dialect: postgres, mysql or sqlite. Default: detected from --db or --config."`
	Payload string `placeholder:"bytea|json" help:"Payload column type on PostgreSQL: bytea (default) accepts any data; json is readable in psql. Must match the existing column, if there is one."`
	Set     string `placeholder:"stream|positions|rows|inbox|tasks|ops|capture|all" help:"Migration sets, separated by commas: stream (the outbox tables), positions (MySQL's stream layout; migrate up converts the outbox), rows (relay state for an adopted table), inbox (deduplication in a consumer's database), tasks (the task queue), ops (audit log, bulk operations, pauses, charts and retention), capture (the state of change data capture) or all (stream, tasks, inbox and ops). Default: the set that the source uses."`
	To      int    `placeholder:"VERSION" help:"Target version. Default: the latest version, or 0 (no tables) for down."`

	absent int // exit code for a file that is not there; 0: as of any error
}

func (s *schema) options(t *selection.Table) (migrate.Options, error) {
	if s.To < 0 {
		return migrate.Options{}, command.Usagef("--to must not be negative, got %d", s.To)
	}
	o := migrate.Options{To: s.To, Schema: t.Schema}
	sets, err := s.sets()
	if err != nil {
		return o, err
	}
	if len(sets) > 0 {
		o.Set = sets[0] // eachSet returns all of them
	}
	switch s.Dialect {
	case "postgres":
		o.Dialect = outrider.Postgres
	case "mysql":
		o.Dialect = outrider.MySQL
	case "sqlite":
		o.Dialect = outrider.SQLite
	default:
		if s.Dialect != "" {
			return o, command.Usagef("--dialect must be postgres, mysql or sqlite, got %q", s.Dialect)
		}
		if t.DB == "" && t.File == "" {
			return o, command.Usagef("no database specified: use --db DSN, --config FILE or --dialect")
		}
		src, err := t.OneSource()
		if err != nil {
			return o, err
		}
		o.Dialect, o.Schema = src.Dialect(), src.PostgresSchema()
		if s.Set == "" {
			o.Set = drivers.TableSet(src)
		}
	}
	if s.namesPositions() && o.Dialect != outrider.MySQL {
		return o, command.Usagef("--set positions requires MySQL or MariaDB; on other databases the outbox already serves several destinations")
	}
	if err := config.CheckSchemaFlag(o.Dialect, o.Schema); err != nil {
		return o, command.AsUsage(err)
	}
	switch {
	case s.Payload == "":
	case s.Payload != "bytea" && s.Payload != "json":
		return o, command.Usagef("--payload must be bytea or json, got %q", s.Payload)
	case o.Dialect != outrider.Postgres:
		return o, command.Usagef("--payload %s requires PostgreSQL; other databases store any payload unchanged", s.Payload)
	case s.Payload == "json":
		o.Payload = outrider.PayloadJSON
	default:
		o.Payload = outrider.PayloadBytea
	}
	return o, nil
}

// flags give the same tables to another command.
func (s *schema) flags(t *selection.Table) string {
	if s.Set == "" || s.Set == string(migrate.Stream) {
		return t.Args()
	}
	return t.Args() + output.Option("set", s.Set)
}

// served is what comes next when tables are there and as they should be: command is
// the one for the outbox's own. Beside a table of somebody else's, a file has to say
// which of its columns is what.
func (s *schema) served(t *selection.Table, command string) string {
	if s.Set == string(migrate.Ops) && t.File == "" {
		return "add a `retention` block to the source in your configuration file, then: outrider cleanup run --dry-run -c FILE"
	}
	if s.Set == string(migrate.Rows) && t.File == "" {
		return "outrider run -c FILE, with your table's mapping in the source's `table` setting"
	}
	if s.Set == string(migrate.Inbox) {
		return "deduplicate messages with the Go package inbox, or with the INSERT printed by: " + s.sqlCommand(t)
	}
	if s.Set == string(migrate.Tasks) || t.Tasks {
		return "add tasks with Outbox.AddTasks, or with the INSERT printed by: " + s.sqlCommand(t) + "; run them with `workers` in a configuration file, or the Go package task"
	}
	return command
}

// alsoTasks reports whether the command covers the tasks set in addition to the source's outbox.
func (s *schema) alsoTasks(t *selection.Table, src config.Source) bool {
	return s.Set == "" && s.To == 0 && len(t.Config.WithTaskTables(src)) > 1
}

// existing is open for what makes no sense on a file that is not there: SQLite
// would make an empty one.
func (s *schema) existing(t *selection.Table, f func(src config.Source, o migrate.Options, db *sql.DB) (*output.Result, error)) (*output.Result, error) {
	return s.open(t, drivers.OpenMigrationDB, func(src config.Source, o migrate.Options, db *sql.DB) (*output.Result, error) {
		if src.SQLite != nil {
			if _, err := os.Stat(string(src.SQLite.Path)); err != nil {
				return nil, &command.ExitError{Err: outrider.WithHint(err, "create the database: outrider migrate up"+s.flags(t)), Code: s.absent}
			}
		}
		if src.Copies != nil && src.MySQL != nil { // a connection requires the database
			if err := drivers.CheckTables(t.Ctx, src); errors.Is(err, drivers.ErrCopiesMissing) {
				return nil, &command.ExitError{Err: err, Code: s.absent}
			}
		}
		return f(src, o, db)
	})
}

// open opens the database and hands on what to do with it.
func (s *schema) open(t *selection.Table, by func(config.Source) (*sql.DB, outrider.Dialect, error), f func(src config.Source, o migrate.Options, db *sql.DB) (*output.Result, error)) (*output.Result, error) {
	src, err := t.OneSource()
	if err != nil {
		return nil, err
	}
	o, err := s.options(t)
	if err != nil {
		return nil, err
	}
	o.Schema = src.PostgresSchema()
	db, dialect, err := by(src)
	if err != nil {
		return nil, err
	}
	defer db.Close() // what was asked for is done
	if s.Dialect != "" && o.Dialect != dialect {
		return nil, command.Usagef("--dialect %s does not match the database, which is %s", s.Dialect, dialect)
	}
	r, err := f(src, o, db)
	return r, drivers.Explain(err)
}

type stepsView struct {
	Steps []stepView `json:"steps"`
}

type stepView struct {
	Version   int             `json:"version"`
	Name      string          `json:"name"`
	AppliedAt *output.Instant `json:"applied_at,omitempty"`
}

func viewSteps(steps []migrate.Step) stepsView {
	v := stepsView{Steps: []stepView{}}
	for _, s := range steps {
		v.Steps = append(v.Steps, stepView{s.Version, s.Name, output.TimeOrNil(s.AppliedAt)})
	}
	return v
}

func writeSteps(w io.Writer, verb string, steps []migrate.Step, none string) {
	for _, s := range steps {
		fmt.Fprintf(w, "%s %04d %s\n", verb, s.Version, s.Name)
	}
	if len(steps) == 0 {
		fmt.Fprintln(w, none)
	}
}
