package cli

import (
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/daemon"
	"github.com/outrider-dev/outrider/migrate"
)

type migrateCmd struct {
	Up     migrateUpCmd     `cmd:"" help:"Make the tables, or bring them up to this version."`
	Status migrateStatusCmd `cmd:"" help:"Which migrations are applied, and whether somebody changed the tables."`
	Down   migrateDownCmd   `cmd:"" help:"Remove the tables. Refuses while they hold events."`
	Bell   migrateBellCmd   `cmd:"" name:"doorbell" help:"Make or remove the trigger that wakes sleeping relays (PostgreSQL, optional)."`
	SQL    migrateSQLCmd    `cmd:"" name:"sql" help:"Print the statements, and the INSERT that enqueues an event."`
}

// schema are the options that all of them share.
type schema struct {
	selection
	Dialect string `placeholder:"KIND" help:"Kind of database, if neither --db nor --config tells: postgres, mysql or sqlite."`
	Payload string `placeholder:"bytea|json" help:"Type of the payload column on PostgreSQL: bytea, the default, takes anything; json is readable in psql. Chosen once: tables that have the other type are an error."`
	Set     string `enum:",stream,rows,inbox,tasks" default:"" placeholder:"stream|rows|inbox|tasks" help:"Set of tables. stream: the outbox's own tables; rows: what relays keep beside a table of events that you have already; inbox: what a consumer keeps, in its own database, to handle each event once; tasks: work to be done, for package task. Default: what the source needs."`
	To      int    `placeholder:"VERSION" help:"Stop at this version. Default: the newest, or for down none."`

	absent int // exit code for a file that is not there; 0: as of any error
}

func (s *schema) options(a *app) (migrate.Options, error) {
	if s.To < 0 {
		return migrate.Options{}, usagef("--to is %d, want a version", s.To)
	}
	o := migrate.Options{To: s.To, Set: migrate.Set(s.Set)}
	switch s.Dialect {
	case "postgres":
		o.Dialect = outrider.Postgres
	case "mysql":
		o.Dialect = outrider.MySQL
	case "sqlite":
		o.Dialect = outrider.SQLite
	default:
		if s.Dialect != "" {
			return o, usagef("--dialect is %q, want postgres, mysql or sqlite", s.Dialect)
		}
		if s.DB == "" && s.File == "" {
			return o, usagef("which database? give --db DSN, --config FILE or --dialect")
		}
		src, err := s.one(a)
		if err != nil {
			return o, err
		}
		o.Dialect = src.Dialect()
		if s.Set == "" {
			o.Set = daemon.TableSet(src)
		}
	}
	switch {
	case s.Payload == "":
	case s.Payload != "bytea" && s.Payload != "json":
		return o, usagef("--payload is %q, want bytea or json", s.Payload)
	case o.Dialect != outrider.Postgres:
		return o, usagef("--payload %s is for PostgreSQL; other databases keep any payload as it is", s.Payload)
	case s.Payload == "json":
		o.Payload = outrider.PayloadJSON
	default:
		o.Payload = outrider.PayloadBytea
	}
	return o, nil
}

// flags give the same tables to another command.
func (s *schema) flags() string {
	if s.Set == "" || s.Set == string(migrate.Stream) {
		return s.selection.flags()
	}
	return s.selection.flags() + " --set " + s.Set
}

// served is what comes next when tables are there and as they should be: command is
// the one for the outbox's own. Beside a table of somebody else's, a file has to say
// which of its columns is what.
func (s *schema) served(command string) string {
	if s.Set == string(migrate.Rows) && s.File == "" {
		return "outrider run -c FILE, with your table described under `table` of its source"
	}
	if s.Set == string(migrate.Inbox) {
		return "handle messages through package inbox, or by the INSERT of: outrider migrate sql" + s.flags()
	}
	if s.Set == string(migrate.Tasks) || s.Tasks {
		return "add tasks through Outbox.AddTasks, or by the INSERT of: outrider migrate sql" + s.flags() + "; package task does them"
	}
	return command
}

// existing is open for what makes no sense on a file that is not there: SQLite
// would make an empty one.
func (s *schema) existing(a *app, f func(src config.Source, o migrate.Options, db migrateDB) error) error {
	return s.open(a, daemon.LookDB, func(src config.Source, o migrate.Options, db migrateDB) error {
		if src.SQLite != nil {
			if _, err := os.Stat(string(src.SQLite.Path)); err != nil {
				return &ended{outrider.WithHint(err, "outrider migrate up"+s.flags()+" makes it"), s.absent}
			}
		}
		return f(src, o, db)
	})
}

// open opens the database and hands on what to do with it.
func (s *schema) open(a *app, by func(config.Source) (*sql.DB, outrider.Dialect, error), f func(src config.Source, o migrate.Options, db migrateDB) error) error {
	src, err := s.one(a)
	if err != nil {
		return err
	}
	o, err := s.options(a)
	if err != nil {
		return err
	}
	db, dialect, err := by(src)
	if err != nil {
		return err
	}
	defer db.Close() // what was asked for is done
	if s.Dialect != "" && o.Dialect != dialect {
		return usagef("--dialect %s, but the database is %s", s.Dialect, dialect)
	}
	return daemon.Explain(f(src, o, db))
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

type migrateUpCmd struct {
	schema
}

func (c *migrateUpCmd) Run(a *app) error {
	return c.open(a, daemon.OpenDB, func(_ config.Source, o migrate.Options, db migrateDB) error {
		steps, err := migrate.Up(a.ctx, db, o)
		if errors.Is(err, migrate.ErrNoVersion) {
			return usageOf(err)
		}
		if err != nil {
			return err
		}
		next := "outrider dev" + c.flags() + " --to log:"
		if c.File != "" {
			next = "outrider run -c " + quote(c.File)
		}
		return a.print(viewSteps(steps), func(w io.Writer) {
			writeSteps(w, "applied", steps, "nothing to do: the tables are there")
		}, c.served(next))
	})
}

type migrateDownCmd struct {
	schema
	Force bool `help:"Remove them though they hold events."`
}

func (c *migrateDownCmd) Run(a *app) error {
	return c.existing(a, func(_ config.Source, o migrate.Options, db migrateDB) error {
		o.Force = c.Force
		steps, err := migrate.Down(a.ctx, db, o)
		if errors.Is(err, migrate.ErrNoVersion) {
			return usageOf(err)
		}
		if err != nil {
			return err
		}
		none := "nothing to do: there are no tables"
		if len(steps) == 0 {
			s, err := migrate.Status(a.ctx, db, o)
			if err != nil {
				return err
			}
			if s.Version > 0 {
				none = fmt.Sprintf("nothing to do: the tables are at version %d already", s.Version)
			}
		}
		return a.print(viewSteps(steps), func(w io.Writer) {
			writeSteps(w, "removed", steps, none)
		}, "outrider migrate status"+c.flags())
	})
}

type migrateStatusCmd struct {
	schema
}

func (*migrateStatusCmd) Help() string {
	return "Exits with 0 if a relay of this version can work with the tables, 3 if migrate up is to be run first, since they are missing or older, " +
		"and 4 if they are newer or were changed by something else. 1 is for errors, such as a database that is away."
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

func (c *migrateStatusCmd) Run(a *app) error {
	c.absent = exitMigrate
	return c.existing(a, func(_ config.Source, o migrate.Options, db migrateDB) error {
		s, err := migrate.Status(a.ctx, db, o)
		if err != nil {
			return err
		}
		view := migrateStatusView{Version: s.Version, Newest: s.Newest, Drift: s.Drift, stepsView: viewSteps(s.Steps)}
		wrong := migrate.Check(a.ctx, db, o)
		code, next := exitDrift, runnable(outrider.Hint(wrong), a.flags)
		switch {
		case wrong == nil && s.Version < s.Newest:
			view.State, code, next = "ok", exitOK, "upgrade all relays, then: outrider migrate up"+c.flags()
		case wrong == nil:
			view.State, code, next = "ok", exitOK, c.served("outrider status"+c.selection.flags())
		case errors.Is(wrong, migrate.ErrMissing) && s.Version == 0:
			view.State, code, next = "missing", exitMigrate, "outrider migrate up"+c.flags()
		case errors.Is(wrong, migrate.ErrOlder):
			view.State, code, next = "older", exitMigrate, "outrider migrate up"+c.flags()
		case errors.Is(wrong, migrate.ErrNewer):
			view.State = "newer"
		case errors.Is(wrong, migrate.ErrDrift):
			view.State = "changed"
		default:
			return wrong
		}
		if wrong != nil {
			view.Problem = wrong.Error()
		}
		if err := a.print(view, func(w io.Writer) { writeMigrateStatus(w, s, o.Set, wrong) }, next); err != nil || code == exitOK {
			return err
		}
		return &ended{code: code}
	})
}

func writeMigrateStatus(w io.Writer, s migrate.State, set migrate.Set, wrong error) {
	switch {
	case s.Version == 0 && set == migrate.Inbox:
		fmt.Fprintln(w, "there is no inbox in this database")
	case s.Version == 0:
		fmt.Fprintln(w, "there is no outbox in this database")
	case s.Version == s.Newest:
		fmt.Fprintf(w, "version %d, the newest\n", s.Version)
	default:
		fmt.Fprintf(w, "version %d; this program knows %d\n", s.Version, s.Newest)
	}
	for _, x := range s.Steps {
		when := "not applied"
		if !x.AppliedAt.IsZero() {
			when = "applied " + stamp(x.AppliedAt)
		}
		fmt.Fprintf(w, "%04d %s: %s\n", x.Version, x.Name, when)
	}
	for _, d := range s.Drift {
		fmt.Fprintf(w, "changed since: %s\n", d)
	}
	switch {
	case wrong == nil && len(s.Drift) > 0:
		fmt.Fprintln(w, "none of that does harm")
	case errors.Is(wrong, migrate.ErrNewer), errors.Is(wrong, migrate.ErrDrift):
		fmt.Fprintf(w, "no relay of this version starts: %v\n", wrong)
	}
}

type migrateSQLCmd struct {
	schema
	From int `placeholder:"VERSION" help:"Print only the statements that upgrade a database from this version."`
}

func (c *migrateSQLCmd) Help() string {
	return "For people who apply statements with a tool of their own: run them in one transaction, or on MySQL, which has none for tables, again if they were interrupted. No connection is made."
}

func (c *migrateSQLCmd) Run(a *app) error {
	o, err := c.options(a)
	if err != nil {
		return err
	}
	ddl, err := migrate.UpgradeSQL(o, c.From)
	if errors.Is(err, migrate.ErrNoVersion) {
		return usageOf(err)
	}
	if err != nil {
		return err
	}
	var insert, insertText string
	if o.Set != migrate.Rows { // there it is the application's own
		if insertText, err = migrate.TextInsert(o); err != nil {
			return err
		}
		if insert, err = migrate.PlainInsert(o); err != nil {
			return err
		}
	}
	view := struct {
		SQL        string `json:"sql"`
		Insert     string `json:"insert,omitempty"`
		InsertText string `json:"insert_text,omitempty"`
	}{ddl, insert, insertText}
	next := "outrider migrate status" + c.flags()
	if c.DB == "" && c.File == "" {
		next = "outrider migrate status --db DSN" + c.flags()
	}
	// What comes next is a comment: the output goes into psql as it is.
	if a.json {
		return a.print(view, nil, next)
	}
	_, err = fmt.Fprintf(a.out, "%s-- next: %s\n", ddl, next)
	return err
}

type migrateBellCmd struct {
	schema
	State string `arg:"" optional:"" help:"on makes it, off removes it. Left out: tells whether it is there."`
}

func (c *migrateBellCmd) Run(a *app) error {
	if c.State != "" && c.State != "on" && c.State != "off" {
		return usagef("the doorbell is to be %q, want on or off", c.State)
	}
	return c.existing(a, func(src config.Source, _ migrate.Options, db migrateDB) error {
		if src.Postgres == nil {
			return usagef("the doorbell is for PostgreSQL; other databases have no notifications")
		}
		if c.State == "" {
			return c.tell(a, db)
		}
		if err := migrate.Doorbell(a.ctx, db, c.State == "on"); err != nil {
			return err
		}
		if c.State == "off" {
			return c.say(a, "off", "", "relays poll; take `doorbell: true` out of their source's settings")
		}
		prepares, err := migrate.Prepares(a.ctx, db)
		if err != nil {
			return err
		}
		warning := ""
		if prepares {
			warning = "this server lets transactions be prepared (two-phase commit): with an event in them they fail at PREPARE TRANSACTION while a relay sleeps, so applications that do so need the doorbell off"
		}
		return c.say(a, "on", warning, "relays use it with `doorbell: true` in their source's settings")
	})
}

func (c *migrateBellCmd) say(a *app, state, warning, next string) error {
	view := struct {
		Doorbell string `json:"doorbell"`
		Warning  string `json:"warning,omitempty"`
	}{state, warning}
	return a.print(view, func(w io.Writer) {
		fmt.Fprintf(w, "the doorbell is %s\n", state)
		if warning != "" {
			fmt.Fprintf(w, "warning: %s\n", warning)
		}
	}, next)
}

// tell says how it is.
func (c *migrateBellCmd) tell(a *app, db migrateDB) error {
	on, err := migrate.HasDoorbell(a.ctx, db)
	if err != nil {
		return err
	}
	if on {
		return c.say(a, "on", "", "outrider migrate doorbell off"+c.flags())
	}
	return c.say(a, "off", "", "outrider migrate doorbell on"+c.flags())
}
