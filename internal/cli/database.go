package cli

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/internal/text/shell"
)

// selection says which database a command means.
type selection struct {
	DB     string `name:"db" env:"OUTRIDER_DB" placeholder:"DSN" help:"Database address: postgres://user@host:5432/name, mysql://user@host:3306/name or sqlite:path/to/file.db."`
	File   string `name:"config" short:"c" env:"OUTRIDER_CONFIG" placeholder:"FILE" help:"Configuration file that defines the database. Alternative to --db."`
	Source string `name:"source" placeholder:"NAME" help:"Source to use, if the configuration file has several."`
	Tasks  bool   `name:"tasks" help:"Operate on tasks instead of events."`
	Copies bool   `name:"copies" help:"Operate on the further destinations of an adopted table instead of its first."`
	schemaFlag
	serverFlags

	tasksOnly bool         // the selected source has only tasks, so --tasks is implied
	copies    *copyService // set by withService for --copies
	sharesIDs bool         // another table can have the same IDs, and the flags do not exclude it
}

// flags give the same selection to another command, without a password.
func (s *selection) flags() string {
	var b strings.Builder
	db, file := os.Getenv("OUTRIDER_DB"), os.Getenv("OUTRIDER_CONFIG")
	server := os.Getenv("OUTRIDER_SERVER")
	// With several in the environment, a flag has to say which is meant.
	if s.DB != "" && (s.DB != db || file+server != "") {
		b.WriteString(" --db " + quote(config.RedactDSN(s.DB)))
	}
	if s.File != "" && (s.File != file || db+server != "") {
		b.WriteString(" -c " + quote(s.File))
	}
	if s.File == "" && s.Server == "" {
		b.WriteString(s.schemaOption())
	}
	b.WriteString(s.options())
	if s.Source != "" {
		b.WriteString(" --source " + quote(s.Source))
	}
	if s.Copies {
		b.WriteString(" --copies")
	}
	if s.Tasks {
		b.WriteString(" --tasks")
	}
	return b.String()
}

// choose returns the text for tasks if tasks are selected, and otherwise the text for events.
func (s *selection) choose(events, tasks string) string {
	if s.Tasks || s.tasksOnly {
		return tasks
	}
	return events
}

// noun names the selected kind of row.
func (s *selection) noun() string { return s.choose("event", "task") }

// processor names what processes the selected kind of row.
func (s *selection) processor() string { return s.choose("relay", "worker") }

// count is a number of events, or of tasks.
func (s *selection) count(n int) string { return plural(n, s.noun(), s.noun()+"s") }

// of is the selection with one of its sources named, where there are several.
func (s *selection) of(source string, several bool) *selection {
	out := *s
	if several {
		out.Source = source
	}
	return &out
}

// ofTable is like of, for one of the results of config.Config.WithTaskTables.
func (s *selection) ofTable(src config.Source, all []config.Source) *selection {
	out := s.of(src.Name, all[0].Name != all[len(all)-1].Name)
	out.Tasks = out.Tasks || src.Secondary()
	return out
}

// bare are commands as other packages name them: they do not know how the
// database was named. It matches command syntax only, never the surrounding text.
var bare = regexp.MustCompile(`outrider (?:migrate (?:up|status|down|truncate|doorbell on)|ops (?:show|approve|pause|resume|cancel) [\w-]+|(?:redrive|discard) --where (?:FILTER|state:expired) --dry-run|adopt --table outbox_events|rebase (?:--force )?--dry-run|rebase|status|capture (?:resync|remove)|archive forget --all|cleanup (?:run|history|resume))(?: --set (?:rows|tasks|inbox|ops|capture|all))?(?: --db DSN)?(` + schemaInHint + `)?`)

// schemaInHint matches the --schema flag that packages migrate and pgstore add. The selection's flags replace it.
const schemaInHint = ` --schema=(?:'[^']*'|\\'|[^\s;'])+`

// runnable is a hint whose commands can be run as they are printed.
func runnable(hint, flags string) string {
	if flags == "" {
		return hint
	}
	var b strings.Builder
	from := 0
	for _, at := range bare.FindAllStringSubmatchIndex(hint, -1) {
		rest, end, schema := hint[at[1]:], at[1], ""
		if at[2] >= 0 {
			end, schema = at[2], hint[at[2]:at[3]]
		}
		b.WriteString(strings.TrimSuffix(hint[from:end], " --db DSN"))
		from = at[1]
		named := false
		for _, flag := range []string{" --", " -c ", "-"} {
			named = named || strings.HasPrefix(rest, flag)
		}
		switch {
		case named, strings.HasPrefix(flags, " --server") && databaseOnly(hint[at[0]:at[1]]):
			b.WriteString(schema)
		case strings.Contains(hint[at[0]:at[1]], " --set "): // makes --tasks redundant
			b.WriteString(strings.TrimSuffix(flags, " --tasks"))
		default:
			b.WriteString(flags)
		}
	}
	return b.String() + hint[from:]
}

// quote makes a word for a shell, if it needs to.
func quote(s string) string { return shell.Quote(s) }

// option gives a flag its value; one that begins with - would be taken for another.
func option(name, value string) string {
	if strings.HasPrefix(value, "-") {
		return " --" + name + "=" + quote(value)
	}
	return " --" + name + " " + quote(value)
}

// config is the file, or one made up for --db.
func (s *selection) config(a *app) (*config.Config, error) {
	if s.remote(a) || a.given["server"] {
		return nil, usagef("this command requires a database connection: use --db or --config instead of --server")
	}
	if s.DB != "" && s.File != "" && a.given["db"] != a.given["config"] {
		// One was given, the other is the environment's: what was given counts.
		if a.given["db"] {
			s.File = ""
		} else {
			s.DB = ""
		}
	}
	switch {
	case s.DB != "" && s.File != "" && !a.given["db"]:
		return nil, usagef("OUTRIDER_DB and OUTRIDER_CONFIG are both set: select one with --db or --config")
	case s.DB != "" && s.File != "":
		return nil, usagef("--db and --config cannot be used together")
	case s.DB != "" && s.Source != "":
		return nil, usagef("--source requires --config")
	case s.File != "" && a.given["schema"] && a.command != "outrider migrate grants":
		return nil, outrider.WithHint(usagef("--schema cannot be used with --config"), "set postgres.schema in the source's configuration")
	case s.DB == "" && s.File == "":
		return nil, usagef("no database specified: use --db DSN or --config FILE")
	}
	var c *config.Config
	var err error
	if s.DB != "" {
		if c, err = config.AdhocInSchema(s.DB, s.Schema, ""); err != nil {
			return nil, usageOf(err)
		}
	} else if c, err = config.Load(s.File); err != nil {
		return nil, err
	}
	a.redact, a.config = c.Redact, c
	if s.Tasks {
		for i := range c.Sources {
			c.Sources[i].OfTasks()
		}
	}
	a.splitDestinations(c)
	return c, nil
}

// sources are those that the command means; all of the file's if none is named.
func (s *selection) sources(a *app) ([]config.Source, error) {
	c, err := s.config(a)
	if err != nil {
		return nil, err
	}
	if s.Source != "" || len(c.Sources) == 1 {
		a.flags = s.flags()
	}
	if s.Source == "" {
		return c.Sources, nil
	}
	for _, src := range c.Sources {
		if src.Name == s.Source {
			return []config.Source{src}, nil
		}
	}
	hint := "available sources: " + strings.Join(c.SourceNames(), ", ")
	if near := config.Nearest(s.Source, c.SourceNames()); near != "" {
		hint = "did you mean " + near + "?"
	}
	return nil, outrider.WithHint(usagef("source %q not found in %s", s.Source, s.File), hint)
}

// one is the source of a command that works on one.
func (s *selection) one(a *app) (config.Source, error) {
	if a.table != nil {
		s.tasksOnly = a.table.TasksOnly()
		return a.table.Source, nil
	}
	all, err := s.sources(a)
	if err != nil {
		return config.Source{}, err
	}
	if s.Source == "" {
		all = slices.DeleteFunc(slices.Clone(all), isCopySource)
	}
	if len(all) > 1 {
		var names []string
		for _, src := range all {
			names = append(names, src.Name)
		}
		return config.Source{}, usagef("%s has several sources: select one with --source (%s)", s.File, strings.Join(names, ", "))
	}
	s.tasksOnly = all[0].TasksOnly()
	return s.tableOrCopies(a, all[0])
}

// openTimeout bounds what an operator waits for a database that is away.
const openTimeout = 30 * time.Second

// capability is what a command requires of a store and of the database role.
type capability struct {
	privileges  drivers.Privileges
	unsupported error // returned if the store lacks the interface
}

var (
	canInspect = capability{drivers.ToInspect, errors.New("this source does not support inspection")}
	canOperate = capability{drivers.ToAct, errors.New("this source does not support retry or skip")}
	canRetire  = capability{drivers.ToRetire, outrider.WithHint(errors.New("this source does not support retire"),
		"this table records one destination in its rows; to rename it, see docs/guides/routing.md")}
	canRebase = capability{drivers.ToInspect, outrider.WithHint(errors.New("this source does not support rebase"),
		"only Outrider's own tables on PostgreSQL and MySQL's stream layout store positions that a restore can invalidate; other sources need no rebase after a restore")}
)

func withSource[T any](a *app, src config.Source, need capability, f func(T) error) error {
	st, err := a.open(a.ctx, src, a.logger(config.Log{Level: "warn"}))
	if err != nil {
		return err
	}
	defer st.Close() //nolint:errcheck // what was asked for is done
	t, ok := st.(T)
	if !ok {
		return need.unsupported
	}
	return drivers.ExplainPrivileges(a.ctx, src, need.privileges, f(t))
}
