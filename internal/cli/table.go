package cli

import (
	"log/slog"

	"github.com/outrider-dev/outrider/internal/config"
)

// selectedTable is what a command works on: a copy of its flags, narrowed to one table where the
// command has a scope. A command that covers several sources itself derives a value for each.
type selectedTable struct {
	*app
	selection
	// config is nil until the sources have been loaded, and with a server.
	config *config.Config
	// hintFlags select the table in hints. They are "" until the flags are known to select one source.
	hintFlags string
	// oneOfSeveral reports that the command also runs on other tables.
	oneOfSeveral bool
	// sharesIDs reports that another table can have the same IDs, and that the flags do not exclude it.
	sharesIDs bool

	chosen          *sourceTable // nil if the flags decide
	tasksOnly       bool         // the source has only tasks, so --tasks is implied
	copies          *copyService // set by withService for --copies
	mentionedCopies bool
}

// choose returns the text for tasks if tasks are selected, and otherwise the text for events.
func (t *selectedTable) choose(events, tasks string) string {
	if t.Tasks || t.tasksOnly {
		return tasks
	}
	return events
}

// noun names the selected kind of row.
func (t *selectedTable) noun() string { return t.choose("event", "task") }

// processor names what processes the selected kind of row.
func (t *selectedTable) processor() string { return t.choose("relay", "worker") }

// count is a number of events, or of tasks.
func (t *selectedTable) count(n int) string { return plural(n, t.noun(), t.noun()+"s") }

// of returns a copy of t for one source, which its flags name if there are several.
func (t *selectedTable) of(source string, several bool) *selectedTable {
	one := *t
	if several {
		one.Source = source
	}
	one.hintFlags = one.args()
	return &one
}

// ofTable is like of, for one of the results of config.Config.WithTaskTables.
func (t *selectedTable) ofTable(src config.Source, all []config.Source) *selectedTable {
	one := *t
	one.Tasks = one.Tasks || src.Secondary()
	return one.of(src.Name, all[0].Name != all[len(all)-1].Name)
}

// forSource returns a copy of t that works on src. Only its hints name src; its commands still cover all sources.
func (t *selectedTable) forSource(src config.Source) *selectedTable {
	one := *t
	one.chosen, one.hintFlags, one.oneOfSeveral = &sourceTable{Source: src}, t.of(src.Name, true).hintFlags, true
	return &one
}

// useCopies replaces an adopted table with the source of its copies.
func (t *selectedTable) useCopies(copies config.Source) {
	if t.chosen != nil {
		t.chosen = &sourceTable{Source: copies}
	} else {
		t.Source = copies.Name
	}
}

// logger returns a logger whose hints select the table.
func (t *selectedTable) logger(c config.Log) *slog.Logger { return t.newLogger(c, t.logFlags()) }

// reloadedLogger returns the logger of a new configuration. It redacts the new secrets while the previous logger is still in use.
func (t *selectedTable) reloadedLogger(c *config.Config) *slog.Logger {
	p := t.printer
	p.redact = c.Redact
	return p.newLogger(c.Log, t.logFlags())
}

func (t *selectedTable) logFlags() func(source string) string {
	fixed, several := *t, t.config != nil && len(t.config.Sources) > 1
	return func(source string) string {
		if source == "" || !several {
			return fixed.hintFlags
		}
		return fixed.of(source, true).hintFlags
	}
}

// warn prints a warning, whose commands select the table.
func (t *selectedTable) warn(text string) {
	t.say("warning: %s", runnable(printable(text), t.hintFlags))
}

// chosenName returns the name of the source that was passed to forSource.
func (t *selectedTable) chosenName() string { return t.chosen.Name }
