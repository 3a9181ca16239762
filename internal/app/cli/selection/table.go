// Package selection finds the tables that a command works on, connects to them, and runs the command on each.
package selection

import (
	"log/slog"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/config"
)

// Table is what a command works on: a copy of its flags, narrowed to one table where the
// command has a scope. A command that covers several sources itself derives a value for each.
type Table struct {
	*command.Invocation
	Flags
	// Config is nil until the sources have been loaded, and with a server.
	Config *config.Config
	// HintFlags select the table in hints. They are "" until the flags are known to select one source.
	HintFlags string
	// OneOfSeveral reports that the command also runs on other tables.
	OneOfSeveral bool
	// SharesIDs reports that another table can have the same IDs, and that the flags do not exclude it.
	SharesIDs bool
	// OmitsTasks reports that a server could not read one of its task tables.
	OmitsTasks bool
	// Embedded reports the flag --embedded of a migration command. ReadConfig, if set, then reads the application's file.
	Embedded   bool
	ReadConfig func() (*config.Config, error)

	chosen          *sourceTable // nil if the flags decide
	tasksOnly       bool         // the source has only tasks, so --tasks is implied
	copies          *copyService // set by WithService for --copies
	mentionedCopies bool
}

// Choose returns the text for tasks if tasks are selected, and otherwise the text for events.
func (t *Table) Choose(events, tasks string) string {
	if t.Tasks || t.tasksOnly {
		return tasks
	}
	return events
}

// Noun names the selected kind of row.
func (t *Table) Noun() string { return t.Choose("event", "task") }

// Processor names what processes the selected kind of row.
func (t *Table) Processor() string { return t.Choose("relay", "worker") }

// Count is a number of events, or of tasks.
func (t *Table) Count(n int) string { return output.Plural(n, t.Noun(), t.Noun()+"s") }

// Of returns a copy of t for one source, which its flags name if there are several.
func (t *Table) Of(source string, several bool) *Table {
	one := *t
	if several {
		one.Source = source
	}
	one.HintFlags = one.Args()
	return &one
}

// OfTable is like of, for one of the results of config.Config.WithTaskTables.
func (t *Table) OfTable(src config.Source, all []config.Source) *Table {
	one := *t
	one.Tasks = one.Tasks || src.Secondary()
	return one.Of(src.Name, all[0].Name != all[len(all)-1].Name)
}

// ForSource returns a copy of t that works on src. Only its hints name src; its commands still cover all sources.
func (t *Table) ForSource(src config.Source) *Table {
	one := *t
	one.chosen, one.HintFlags, one.OneOfSeveral = &sourceTable{Source: src}, t.Of(src.Name, true).HintFlags, true
	return &one
}

// Logger returns a logger whose hints select the table.
func (t *Table) Logger(c config.Log) *slog.Logger { return t.NewLogger(c, t.logFlags()) }

// ReloadedLogger returns the logger of a new configuration. It redacts the new secrets while the previous logger is still in use.
func (t *Table) ReloadedLogger(c *config.Config) *slog.Logger {
	p := t.Printer
	p.Redact = c.Redact
	return p.NewLogger(c.Log, t.logFlags())
}

func (t *Table) logFlags() func(source string) string {
	fixed, several := *t, t.Config != nil && len(t.Config.Sources) > 1
	return func(source string) string {
		if source == "" || !several {
			return fixed.HintFlags
		}
		return fixed.Of(source, true).HintFlags
	}
}

// Warn prints a warning, whose commands select the table.
func (t *Table) Warn(text string) {
	t.Say("warning: %s", output.Runnable(output.Printable(text), t.HintFlags))
}

// ChosenName returns the name of the source that was passed to ForSource.
func (t *Table) ChosenName() string { return t.chosen.Name }
