package cli

import (
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/migrate"
)

type migrateCmd struct {
	Up       migrateUpCmd       `cmd:"" help:"Create the tables or upgrade them to the latest version."`
	Status   migrateStatusCmd   `cmd:"" help:"Show the applied migrations and check for schema drift."`
	Down     migrateDownCmd     `cmd:"" help:"Revert migrations. Fails if that would drop tables that contain events."`
	Truncate migrateTruncateCmd `cmd:"" help:"Empty all of Outrider's tables in a test database."`
	Bell     migrateBellCmd     `cmd:"" name:"doorbell" help:"Enable or disable the optional LISTEN/NOTIFY trigger that wakes idle relays (PostgreSQL)."`
	Grants   migrateGrantsCmd   `cmd:"" help:"Print the GRANT statements that each database role needs."`
	SQL      migrateSQLCmd      `cmd:"" name:"sql" help:"Print the migration SQL and the INSERT statement that enqueues an event."`
}

// schema are the options that all of them share.
type schema struct {
	selection
	Dialect string `placeholder:"KIND" help:"SQL dialect: postgres, mysql or sqlite. Default: detected from --db or --config."`
	Payload string `placeholder:"bytea|json" help:"Payload column type on PostgreSQL: bytea (default) accepts any data; json is readable in psql. Must match the existing column, if there is one."`
	Set     string `placeholder:"stream|positions|rows|inbox|tasks|ops|capture|all" help:"Migration sets, separated by commas: stream (the outbox tables), positions (MySQL's stream layout; migrate up converts the outbox), rows (relay state for an adopted table), inbox (deduplication in a consumer's database), tasks (the task queue), ops (audit log, bulk operations, pauses, charts and retention), capture (the state of change data capture) or all (stream, tasks, inbox and ops). Default: the set that the source uses."`
	To      int    `placeholder:"VERSION" help:"Target version. Default: the latest version, or 0 (no tables) for down."`

	absent int // exit code for a file that is not there; 0: as of any error
}

func (s *schema) options(t *selectedTable) (migrate.Options, error) {
	if s.To < 0 {
		return migrate.Options{}, usagef("--to must not be negative, got %d", s.To)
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
			return o, usagef("--dialect must be postgres, mysql or sqlite, got %q", s.Dialect)
		}
		if t.DB == "" && t.File == "" {
			return o, usagef("no database specified: use --db DSN, --config FILE or --dialect")
		}
		src, err := t.oneSource()
		if err != nil {
			return o, err
		}
		o.Dialect, o.Schema = src.Dialect(), src.PostgresSchema()
		if s.Set == "" {
			o.Set = drivers.TableSet(src)
		}
	}
	if s.namesPositions() && o.Dialect != outrider.MySQL {
		return o, usagef("--set positions requires MySQL or MariaDB; on other databases the outbox already serves several destinations")
	}
	if err := config.CheckSchemaFlag(o.Dialect, o.Schema); err != nil {
		return o, usageOf(err)
	}
	switch {
	case s.Payload == "":
	case s.Payload != "bytea" && s.Payload != "json":
		return o, usagef("--payload must be bytea or json, got %q", s.Payload)
	case o.Dialect != outrider.Postgres:
		return o, usagef("--payload %s requires PostgreSQL; other databases store any payload unchanged", s.Payload)
	case s.Payload == "json":
		o.Payload = outrider.PayloadJSON
	default:
		o.Payload = outrider.PayloadBytea
	}
	return o, nil
}

// flags give the same tables to another command.
func (s *schema) flags(t *selectedTable) string {
	if s.Set == "" || s.Set == string(migrate.Stream) {
		return t.args()
	}
	return t.args() + option("set", s.Set)
}

// served is what comes next when tables are there and as they should be: command is
// the one for the outbox's own. Beside a table of somebody else's, a file has to say
// which of its columns is what.
func (s *schema) served(t *selectedTable, command string) string {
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
func (s *schema) alsoTasks(t *selectedTable, src config.Source) bool {
	return s.Set == "" && s.To == 0 && len(t.config.WithTaskTables(src)) > 1
}

// existing is open for what makes no sense on a file that is not there: SQLite
// would make an empty one.
func (s *schema) existing(t *selectedTable, f func(src config.Source, o migrate.Options, db *sql.DB) (*result, error)) (*result, error) {
	return s.open(t, drivers.OpenMigrationDB, func(src config.Source, o migrate.Options, db *sql.DB) (*result, error) {
		if src.SQLite != nil {
			if _, err := os.Stat(string(src.SQLite.Path)); err != nil {
				return nil, &ended{outrider.WithHint(err, "create the database: outrider migrate up"+s.flags(t)), s.absent}
			}
		}
		if src.Copies != nil && src.MySQL != nil { // a connection requires the database
			if err := drivers.CheckTables(t.ctx, src); errors.Is(err, drivers.ErrCopiesMissing) {
				return nil, &ended{err, s.absent}
			}
		}
		return f(src, o, db)
	})
}

// open opens the database and hands on what to do with it.
func (s *schema) open(t *selectedTable, by func(config.Source) (*sql.DB, outrider.Dialect, error), f func(src config.Source, o migrate.Options, db *sql.DB) (*result, error)) (*result, error) {
	src, err := t.oneSource()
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
		return nil, usagef("--dialect %s does not match the database, which is %s", s.Dialect, dialect)
	}
	r, err := f(src, o, db)
	return r, drivers.Explain(err)
}

type stepsView struct {
	Steps []stepView `json:"steps"`
}

type stepView struct {
	Version   int      `json:"version"`
	Name      string   `json:"name"`
	AppliedAt *instant `json:"applied_at,omitempty"`
}

func viewSteps(steps []migrate.Step) stepsView {
	v := stepsView{Steps: []stepView{}}
	for _, s := range steps {
		v.Steps = append(v.Steps, stepView{s.Version, s.Name, timeOrNil(s.AppliedAt)})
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

type migrateDownCmd struct {
	schema
	Force bool `help:"Drop the tables even if they contain events."`
}

func (c *migrateDownCmd) Run(t *selectedTable) (*result, error) {
	if c.severalSets() {
		return nil, outrider.WithHint(usagef("migrate down reverts one set at a time"), "name one set with --set; to keep the tables but empty them, use: outrider migrate truncate"+t.args())
	}
	return c.existing(t, func(_ config.Source, o migrate.Options, db *sql.DB) (*result, error) {
		if err := refuseDropWhileCapturing(t, o, db); err != nil {
			return nil, err
		}
		o.Force = c.Force
		steps, err := migrate.Down(t.ctx, db, o)
		if errors.Is(err, migrate.ErrNoVersion) {
			return nil, usageOf(err)
		}
		if err != nil {
			return nil, err
		}
		none := "nothing to do: there are no tables"
		if len(steps) == 0 {
			s, err := migrate.Status(t.ctx, db, o)
			if err != nil {
				return nil, err
			}
			if s.Version > 0 {
				none = fmt.Sprintf("nothing to do: the tables are already at version %d", s.Version)
			}
		}
		return t.result(viewSteps(steps), func(w io.Writer) {
			writeSteps(w, "removed", steps, none)
		}, "outrider migrate status"+c.flags(t)), nil
	})
}

type migrateStatusCmd struct {
	schema
}

func (*migrateStatusCmd) Help() string {
	return "Exit status: 0 if this version of the relay can use the tables; 3 if they are missing or too old (run migrate up); 4 if they are too new or were modified outside migrations; 1 for other errors, such as an unreachable database. " +
		"Without --source or --to, it checks all sources of the file, and exits with the first of 1, 4 and 3 that applies to any of them."
}

// The exit codes of migrate status alone.
const (
	exitMigrate = 3
	exitDrift   = 4
)

type migrateStatusView struct {
	// State is ok, missing, older, newer or changed.
	State   string   `json:"state"`
	Problem string   `json:"problem,omitempty"`
	Version int      `json:"version"`
	Newest  int      `json:"newest"`
	Drift   []string `json:"drift,omitempty"`
	stepsView
}

func (c *migrateStatusCmd) Run(t *selectedTable) (*result, error) {
	c.absent = exitMigrate
	sources, err := c.severalSources(t)
	if err != nil {
		return nil, err
	}
	if sources != nil {
		return eachSource(t, sources, c.check)
	}
	return c.check(t)
}

// check reports on one source.
func (c *migrateStatusCmd) check(t *selectedTable) (*result, error) {
	c.selectOutdatedCopies(t)
	return c.existing(t, func(src config.Source, o migrate.Options, db *sql.DB) (*result, error) {
		tasks := migrate.Options{Dialect: o.Dialect, Schema: o.Schema, Set: migrate.Tasks}
		if c.alsoTasks(t, src) && migrate.Check(t.ctx, db, o) == nil && migrate.Check(t.ctx, db, tasks) != nil {
			o = tasks // report the set that needs attention
		}
		if also, err := c.alsoPositions(t, src, db); err != nil {
			return nil, err
		} else if also && migrate.Check(t.ctx, db, o) == nil {
			if positions := (migrate.Options{Dialect: o.Dialect, Set: migrate.Positions}); migrate.Check(t.ctx, db, positions) != nil {
				o = positions
			}
		}
		var all []setStatus
		for _, options := range c.eachSet(src, o) {
			status, err := c.statusOf(t, db, options)
			if err != nil {
				return nil, err
			}
			all = append(all, status)
		}
		return c.printStatuses(t, all)
	})
}

func (c *migrateStatusCmd) statusOf(t *selectedTable, db *sql.DB, o migrate.Options) (setStatus, error) {
	s, err := migrate.Status(t.ctx, db, o)
	if err != nil {
		return setStatus{}, err
	}
	view := migrateStatusView{Version: s.Version, Newest: s.Newest, Drift: s.Drift, stepsView: viewSteps(s.Steps)}
	problem := migrate.Check(t.ctx, db, o)
	code, next := exitDrift, runnable(outrider.Hint(problem), t.hintFlags)
	switch {
	case problem == nil && s.Version < s.Newest:
		view.State, code, next = "ok", exitOK, "upgrade all relays, then: outrider migrate up"+c.flags(t)
	case problem == nil:
		view.State, code, next = "ok", exitOK, c.served(t, "outrider status"+t.args())
	case errors.Is(problem, migrate.ErrMissing) && s.Version == 0:
		view.State, code = "missing", exitMigrate
		if strings.Contains(next, "outrider migrate up") { // otherwise an existing table prevents it
			next = "outrider migrate up" + c.flags(t)
		}
	case errors.Is(problem, migrate.ErrOlder):
		view.State, code, next = "older", exitMigrate, "outrider migrate up"+c.flags(t)
	case errors.Is(problem, migrate.ErrNewer):
		view.State = "newer"
	case errors.Is(problem, migrate.ErrDrift):
		view.State = "changed"
	default:
		return setStatus{}, problem
	}
	if problem != nil {
		view.Problem = problem.Error()
	}
	return setStatus{setStatusView{o.Set, view}, s, problem, code, next}, nil
}

func writeMigrateStatus(w io.Writer, s migrate.State, set migrate.Set, wrong error) {
	switch {
	case s.Version == 0 && set == migrate.Inbox:
		fmt.Fprintln(w, "there is no inbox in this database")
	case s.Version == 0 && set == migrate.Tasks:
		fmt.Fprintln(w, "there is no task table in this database")
	case s.Version == 0 && set == migrate.Ops:
		fmt.Fprintln(w, "there are no retention tables in this database")
	case s.Version == 0 && set == migrate.Capture:
		fmt.Fprintln(w, "there are no capture tables in this database")
	case s.Version == 0 && set == migrate.Positions:
		fmt.Fprintln(w, "the stream layout is not installed in this database")
	case s.Version == 0:
		fmt.Fprintln(w, "there is no outbox in this database")
	case s.Version == s.Newest:
		fmt.Fprintf(w, "version %d (latest)\n", s.Version)
	default:
		fmt.Fprintf(w, "version %d; the latest version in this build is %d\n", s.Version, s.Newest)
	}
	for _, x := range s.Steps {
		when := "not applied"
		if !x.AppliedAt.IsZero() {
			when = "applied " + stamp(x.AppliedAt)
		}
		fmt.Fprintf(w, "%04d %s: %s\n", x.Version, x.Name, when)
	}
	for _, d := range s.Drift {
		fmt.Fprintf(w, "schema drift: %s\n", d)
	}
	switch {
	case wrong == nil && len(s.Drift) > 0:
		fmt.Fprintln(w, "these changes are compatible with the relay")
	case errors.Is(wrong, migrate.ErrNewer), errors.Is(wrong, migrate.ErrDrift), errors.Is(wrong, migrate.ErrLayout):
		fmt.Fprintf(w, "this version of the relay cannot start: %v\n", wrong)
	}
}

type migrateBellCmd struct {
	schema
	State string `arg:"" optional:"" help:"on creates the trigger; off drops it. Omit to show the current state."`
}

func (c *migrateBellCmd) Run(t *selectedTable) (*result, error) {
	if c.State != "" && c.State != "on" && c.State != "off" {
		return nil, usagef("the doorbell state must be on or off, got %q", c.State)
	}
	return c.existing(t, func(src config.Source, _ migrate.Options, db *sql.DB) (*result, error) {
		if src.Postgres == nil {
			return nil, usagef("the doorbell uses LISTEN/NOTIFY and requires PostgreSQL")
		}
		if c.State == "" {
			return c.tell(t, db)
		}
		if err := migrate.Doorbell(t.ctx, db, c.State == "on"); err != nil {
			return nil, err
		}
		if c.State == "off" {
			return c.say(t, "off", "", "remove `doorbell: true` from the source's configuration; relays now poll for events")
		}
		prepares, err := migrate.Prepares(t.ctx, db)
		if err != nil {
			return nil, err
		}
		warning := ""
		if prepares {
			warning = "this server allows prepared transactions (two-phase commit); PREPARE TRANSACTION fails if the transaction enqueues an event while a relay is idle, so turn the doorbell off if your application uses it"
		}
		return c.say(t, "on", warning, "set `doorbell: true` in the source's configuration")
	})
}

func (c *migrateBellCmd) say(t *selectedTable, state, warning, next string) (*result, error) {
	view := struct {
		Doorbell string `json:"doorbell"`
		Warning  string `json:"warning,omitempty"`
	}{state, warning}
	return t.result(view, func(w io.Writer) {
		fmt.Fprintf(w, "the doorbell is %s\n", state)
		if warning != "" {
			fmt.Fprintf(w, "warning: %s\n", warning)
		}
	}, next), nil
}

// tell says how it is.
func (c *migrateBellCmd) tell(t *selectedTable, db *sql.DB) (*result, error) {
	on, err := migrate.HasDoorbell(t.ctx, db)
	if err != nil {
		return nil, err
	}
	if on {
		return c.say(t, "on", "", "outrider migrate doorbell off"+c.flags(t))
	}
	return c.say(t, "off", "", "outrider migrate doorbell on"+c.flags(t))
}
