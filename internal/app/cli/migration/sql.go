package migration

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/migrationfiles"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/migrate"
)

type migrateSQLCmd struct {
	schema
	From   string `placeholder:"VERSION" help:"Emit only the upgrade from this release, such as 0.10.0, or from this version of a set. With several sets, name each one: stream=3,ops=6."`
	Format string `enum:",flyway,liquibase,alembic,django,drizzle,goose,golang-migrate" default:"" placeholder:"TOOL" help:"Write migration files for flyway, liquibase, alembic, django, drizzle, goose or golang-migrate (PostgreSQL and MySQL). Requires --out."`
	Out    string `placeholder:"DIR" help:"Directory of the tool's migrations. Missing files are added; existing migrations are never changed."`
	After  string `placeholder:"MIGRATION" help:"Alembic revision, Django migration or Flyway version that the new files follow. Default: the last one in --out; for Flyway, write repeatable migrations."`
	App    string `placeholder:"LABEL" help:"Django application label. Default: the name of the directory that contains --out."`
}

func (c *migrateSQLCmd) Help() string {
	return "Use this command to apply the schema with your own migration tool. " +
		"It does not connect to the database. " +
		"With a configuration file, it covers the same sets as migrate up, unless --set, --to, --dialect or the version of a set is given. " +
		"Without --format, it prints statements: run them in one transaction. " +
		"On MySQL, where DDL is not transactional, run them again if they are interrupted. " +
		"With --dialect mysql, --schema names a separate database for the tables."
}

// setUpgrade is the range of one set's migrations to emit.
type setUpgrade struct {
	migrate.Options
	from int
}

func (c *migrateSQLCmd) Run(t *selection.Table) (*output.Result, error) {
	if err := c.checkFormat(); err != nil {
		return nil, err
	}
	upgrades, err := c.upgrades(t)
	if err != nil {
		return nil, err
	}
	if c.Format != "" {
		return c.writeFiles(t, upgrades)
	}
	return c.printSQL(t, upgrades)
}

func (c *migrateSQLCmd) checkFormat() error {
	switch {
	case (c.Format == "") != (c.Out == ""):
		return command.Usagef("--format and --out must be used together")
	case c.After != "" && !slices.Contains([]string{"flyway", "alembic", "django"}, c.Format):
		return command.Usagef("--after requires --format flyway, alembic or django")
	case c.App != "" && c.Format != "django":
		return command.Usagef("--app requires --format django")
	}
	return nil
}

func (c *migrateSQLCmd) upgrades(t *selection.Table) ([]setUpgrade, error) {
	// A tool connects to the application's database, so only here can --schema name a MySQL database.
	var database string
	if c.Dialect == "mysql" {
		database, t.Schema = t.Schema, ""
	}
	o, err := c.options(t)
	if err != nil {
		return nil, err
	}
	if o.Dialect == outrider.SQLite && c.Format != "" {
		return nil, command.Usagef("--format requires PostgreSQL or MySQL; for SQLite, omit it or use outrider migrate up")
	}
	var src config.Source
	if c.Dialect == "" {
		if src, err = t.OneSource(); err != nil {
			return nil, err
		}
	}
	if src.CanHaveCopies() {
		if copies, ok := t.Config.CopiesOf(src); ok {
			t.Say("warning: the output omits the trigger and the outbox for %s, which depend on the table's columns and rows; after applying it, run: outrider migrate up%s",
				selection.DestinationNames(copies.Copies), t.Args())
		}
	}
	sets := c.eachSet(src, o)
	if c.Dialect == "" && c.Set == "" && c.To == 0 && !c.fromNamesVersions() {
		sets = append(sets, c.configuredSets(t, src, o)...)
	}
	if src.NeedsStreamLayout() && c.To == 0 && !c.namesPositions() && (c.Set == "" && !c.fromNamesVersions() || c.includesAll()) {
		sets = append(sets, migrate.Options{Dialect: o.Dialect, Set: migrate.Positions})
	}
	var upgrades []setUpgrade
	for _, each := range sets {
		each.Set, each.Schema = cmp.Or(each.Set, migrate.Stream), cmp.Or(database, o.Schema)
		upgrades = append(upgrades, setUpgrade{Options: each})
	}
	return upgrades, c.parseFrom(upgrades)
}

// configuredSets returns the further sets of migrate up, including those that it applies to install capture.
func (c *migrateSQLCmd) configuredSets(t *selection.Table, src config.Source, o migrate.Options) []migrate.Options {
	sets := c.furtherSets(t, src, o)
	if src.Captured == nil {
		return sets
	}
	t.Say("warning: the output omits the slot or trigger of the capture; after applying it, run: outrider migrate up%s", t.Args())
	sets = slices.DeleteFunc(sets, func(each migrate.Options) bool { return each.Set == migrate.Ops })
	return append(sets, migrate.Options{Dialect: o.Dialect, Set: migrate.Ops}, migrate.Options{Dialect: o.Dialect, Set: migrate.Capture})
}

// fromNamesVersions reports whether --from has the versions of sets. The name of a release has dots instead.
func (c *migrateSQLCmd) fromNamesVersions() bool {
	return c.From != "" && !strings.Contains(c.From, ".")
}

// parseFrom sets each upgrade's first version. A set that --from does not name is emitted in full.
func (c *migrateSQLCmd) parseFrom(upgrades []setUpgrade) error {
	if c.From == "" {
		return nil
	}
	if !c.fromNamesVersions() {
		for i, u := range upgrades {
			var err error
			if upgrades[i].from, err = migrate.ReleaseVersion(u.Options, strings.TrimPrefix(c.From, "v")); err != nil {
				return command.Usagef("--from: %w", err)
			}
		}
		return nil
	}
	for item := range strings.SplitSeq(c.From, ",") {
		set, version, named := strings.Cut(item, "=")
		if !named {
			if len(upgrades) > 1 {
				return command.Usagef("each set has its own versions; use --from SET=VERSION, such as --from %s=1", upgrades[0].Set)
			}
			set, version = string(upgrades[0].Set), item
		}
		i := slices.IndexFunc(upgrades, func(u setUpgrade) bool { return string(u.Set) == set })
		if i < 0 {
			return command.Usagef("--from names the set %q, which --set does not include", set)
		}
		var err error
		if upgrades[i].from, err = strconv.Atoi(version); err != nil {
			return command.Usagef("--from must be VERSION or SET=VERSION, got %q", item)
		}
	}
	return nil
}

func (c *migrateSQLCmd) writeFiles(t *selection.Table, upgrades []setUpgrade) (*output.Result, error) {
	var scripts []migrate.Script
	for _, u := range upgrades {
		more, err := migrate.Scripts(u.Options, u.from)
		if err != nil {
			return nil, command.AsUsage(err)
		}
		scripts = append(scripts, more...)
	}
	target := migrationfiles.Target{Format: c.Format, Dialect: upgrades[0].Dialect, Dir: c.Out, After: c.After, App: c.App, Now: time.Now()}
	files, err := migrationfiles.Write(target, scripts)
	if err != nil {
		return nil, err
	}
	if c.Format == "golang-migrate" && target.Dialect == outrider.MySQL {
		t.Say("note: if your program opens the connection for golang-migrate, add multiStatements=true to its DSN; the migrate command sets it itself")
	}
	if c.Format == "goose" || c.Format == "golang-migrate" {
		t.Say("note: reverting these migrations with %s keeps Outrider's tables; before you return to an earlier release of Outrider, run outrider migrate down", c.Format)
	}
	view := struct {
		Files []migrationfiles.File `json:"files"`
	}{files}
	return t.Result(view, func(w io.Writer) {
		written := slices.DeleteFunc(slices.Clone(files), func(f migrationfiles.File) bool { return !f.Written })
		for _, f := range written {
			fmt.Fprintf(w, "wrote %s\n", f.Path)
		}
		if len(written) == 0 {
			fmt.Fprintf(w, "nothing to do: there are no migrations to add to %s\n", c.Out)
		}
	}, "apply the migrations with your tool, then: "+c.nextCommand(t, upgrades)), nil
}

// SQLView is the result of migrate sql.
type SQLView struct {
	SQL        string `json:"sql"`
	Insert     string `json:"insert,omitempty"`
	InsertText string `json:"insert_text,omitempty"`
}

func (c *migrateSQLCmd) printSQL(t *selection.Table, upgrades []setUpgrade) (*output.Result, error) {
	var view SQLView
	var parts []string
	for i, u := range upgrades {
		each, err := u.view()
		if errors.Is(err, migrate.ErrNoVersion) || errors.Is(err, migrate.ErrScriptSchema) {
			return nil, command.AsUsage(err)
		} else if err != nil {
			return nil, err
		}
		if i == 0 && (len(upgrades) == 1 || c.Set == "") { // the INSERT is that of the only set, or of the source's table
			view = each
		}
		parts = append(parts, each.SQL)
	}
	view.SQL = strings.Join(parts, "\n")
	if t.JSON {
		return t.Result(view, nil, c.nextCommand(t, upgrades)), nil
	}
	// The next step is a comment, so that the output can be piped to psql.
	_, err := fmt.Fprintf(t.Out, "%s-- next: %s\n", view.SQL, c.nextCommand(t, upgrades))
	return nil, err
}

func (u setUpgrade) view() (view SQLView, err error) {
	if slices.Contains([]migrate.Set{migrate.Stream, migrate.Tasks, migrate.Inbox}, u.Set) {
		if view.InsertText, err = migrate.TextInsert(u.Options); err != nil {
			return view, err
		}
		if view.Insert, err = migrate.PlainInsert(u.Options); err != nil {
			return view, err
		}
	}
	view.SQL, err = migrate.UpgradeSQL(u.Options, u.from)
	return view, err
}

// nextCommand follows the statements. SQL alone cannot convert an outbox to the stream layout.
func (c *migrateSQLCmd) nextCommand(t *selection.Table, upgrades []setUpgrade) string {
	u := upgrades[0]
	converts := slices.ContainsFunc(upgrades, func(u setUpgrade) bool { return u.Set == migrate.Positions })
	switch {
	case converts && t.DB == "" && t.File == "":
		return "outrider migrate up --db " + output.Quote("mysql://USER@HOST/"+cmp.Or(u.Schema, "DATABASE")) + " --set positions"
	case converts:
		return "outrider migrate up" + t.Args() + " --set positions"
	case u.Dialect == outrider.MySQL && u.Schema != "":
		return "outrider migrate status --db " + output.Quote("mysql://USER@HOST/"+u.Schema) + output.OptionIfSet("set", c.Set)
	case t.DB == "" && t.File == "":
		return "outrider migrate status --db DSN" + c.flags(t)
	}
	return "outrider migrate status" + c.flags(t)
}
