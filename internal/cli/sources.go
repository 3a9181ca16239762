package cli

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
)

// config is the file, or one made up for --db.
func (t *selectedTable) load() (*config.Config, error) {
	if t.remote() || t.given["server"] {
		return nil, usagef("this command requires a database connection: use --db or --config instead of --server")
	}
	if t.DB != "" && t.File != "" && t.given["db"] != t.given["config"] {
		// One was given, the other is the environment's: what was given counts.
		if t.given["db"] {
			t.File = ""
		} else {
			t.DB = ""
		}
	}
	switch {
	case t.DB != "" && t.File != "" && !t.given["db"]:
		return nil, usagef("OUTRIDER_DB and OUTRIDER_CONFIG are both set: select one with --db or --config")
	case t.DB != "" && t.File != "":
		return nil, usagef("--db and --config cannot be used together")
	case t.DB != "" && t.Source != "":
		return nil, usagef("--source requires --config")
	case t.File != "" && t.given["schema"] && t.command != "outrider migrate grants":
		return nil, outrider.WithHint(usagef("--schema cannot be used with --config"), "set postgres.schema in the source's configuration")
	case t.DB == "" && t.File == "":
		return nil, usagef("no database specified: use --db DSN or --config FILE")
	}
	var c *config.Config
	var err error
	if t.DB != "" {
		if c, err = config.AdhocInSchema(t.DB, t.Schema, ""); err != nil {
			return nil, usageOf(err)
		}
	} else if c, err = config.Load(t.File); err != nil {
		return nil, err
	}
	t.redact, t.config = c.Redact, c
	if t.Tasks {
		for i := range c.Sources {
			c.Sources[i].OfTasks()
		}
	}
	t.splitDestinations(c)
	return c, nil
}

// sources are those that the command means; all of the file's if none is named.
func (t *selectedTable) sources() ([]config.Source, error) {
	c, err := t.load()
	if err != nil {
		return nil, err
	}
	if t.Source != "" || len(c.Sources) == 1 {
		t.hintFlags = t.args()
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
	return nil, outrider.WithHint(usagef("source %q not found in %s", t.Source, t.File), hint)
}

// one is the source of a command that works on one.
func (t *selectedTable) oneSource() (config.Source, error) {
	if t.chosen != nil {
		t.tasksOnly = t.chosen.TasksOnly()
		return t.chosen.Source, nil
	}
	all, err := t.sources()
	if err != nil {
		return config.Source{}, err
	}
	if t.Source == "" {
		all = slices.DeleteFunc(slices.Clone(all), isCopySource)
	}
	if len(all) > 1 {
		var names []string
		for _, src := range all {
			names = append(names, src.Name)
		}
		return config.Source{}, usagef("%s has several sources: select one with --source (%s)", t.File, strings.Join(names, ", "))
	}
	t.tasksOnly = all[0].TasksOnly()
	return t.tableOrCopies(all[0])
}
