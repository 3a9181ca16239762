package selection

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
)

// config is the file, or one made up for --db.
func (t *Table) load() (*config.Config, error) {
	if t.Remote() || t.Given["server"] {
		return nil, command.Usagef("this command requires a database connection: use --db or --config instead of --server")
	}
	c, err := t.readConfig()
	if err != nil {
		return nil, err
	}
	t.Redact, t.Config = c.Redact, c
	if t.Tasks {
		for i := range c.Sources {
			c.Sources[i].OfTasks()
		}
	}
	t.splitDestinations(c)
	return c, nil
}

func (t *Table) readConfig() (*config.Config, error) {
	if t.ReadConfig != nil {
		return t.ReadConfig()
	}
	f := t.programFile()
	if f != nil && t.canComplete(f) {
		return t.loadProgramFile(f)
	}
	c, err := t.readFileOrDB()
	if err != nil && f != nil && t.File != "" {
		return nil, outrider.WithHint(err, programFileHint)
	}
	return c, err
}

func (t *Table) readFileOrDB() (*config.Config, error) {
	if t.DB != "" && t.File != "" && t.Given["db"] != t.Given["config"] {
		// One was given, the other is the environment's: what was given counts.
		if t.Given["db"] {
			t.File = ""
		} else {
			t.DB = ""
		}
	}
	switch {
	case t.DB != "" && t.File != "" && !t.Given["db"]:
		return nil, command.Usagef("OUTRIDER_DB and OUTRIDER_CONFIG are both set: select one with --db or --config")
	case t.DB != "" && t.File != "":
		return nil, command.Usagef("--db and --config cannot be used together")
	case t.DB != "" && t.Source != "":
		return nil, command.Usagef("--source requires --config")
	case t.File != "" && t.Given["schema"] && t.Command != "outrider migrate grants":
		return nil, outrider.WithHint(command.Usagef("--schema cannot be used with --config"), "set postgres.schema in the source's configuration")
	case t.DB == "" && t.File == "":
		return nil, command.Usagef("no database specified: use --db DSN or --config FILE")
	}
	if t.DB == "" {
		return alldrivers.Link(config.Load(t.File))
	}
	c, err := alldrivers.Link(config.AdhocInSchema(t.DB, t.Schema, ""))
	if err != nil {
		return nil, command.AsUsage(err)
	}
	return c, nil
}

// Sources are those that the command means; all of the file's if none is named.
func (t *Table) Sources() ([]config.Source, error) {
	c, err := t.load()
	if err != nil {
		return nil, err
	}
	if t.Source != "" || len(c.Sources) == 1 {
		t.HintFlags = t.Args()
	}
	if t.Source == "" {
		return c.Sources, nil
	}
	for _, src := range c.Sources {
		if src.Name == t.Source {
			return []config.Source{src}, nil
		}
	}
	hint := "available sources: " + strings.Join(c.SourceNames(), ", ")
	if near := config.Nearest(t.Source, c.SourceNames()); near != "" {
		hint = "did you mean " + near + "?"
	}
	return nil, outrider.WithHint(command.Usagef("source %q not found in %s", t.Source, t.File), hint)
}

// OneSource returns the source of a command that works on one.
func (t *Table) OneSource() (config.Source, error) {
	if t.chosen != nil {
		t.tasksOnly = t.chosen.TasksOnly()
		return t.chosen.Source, nil
	}
	all, err := t.Sources()
	if err != nil {
		return config.Source{}, err
	}
	if t.Source == "" {
		all = slices.DeleteFunc(slices.Clone(all), IsCopySource)
	}
	if len(all) > 1 {
		var names []string
		for _, src := range all {
			names = append(names, src.Name)
		}
		return config.Source{}, command.Usagef("%s has several sources: select one with --source (%s)", t.File, strings.Join(names, ", "))
	}
	t.tasksOnly = all[0].TasksOnly()
	return t.tableOrCopies(all[0])
}
