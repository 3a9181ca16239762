package selection

import (
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/ops"
)

// RowCommand returns a command whose argument is a row ID.
func (t *Table) RowCommand(name, row string) string {
	if row != "" && row[0] == '-' {
		return "outrider " + name + t.Args() + " -- " + output.Quote(output.Printable(row))
	}
	return "outrider " + name + " " + output.Quote(output.Printable(row)) + t.Args()
}

// RedriveCommand returns the command that previews a redrive.
func (t *Table) RedriveCommand(where string) string {
	return "outrider redrive" + output.Option("where", where) + " --dry-run" + t.Args()
}

// RunCommand returns how to start a relay. It must have the registered destinations, because another
// sink would receive the events that are meant for them.
func (t *Table) RunCommand(registered []string) string {
	switch {
	case t.File != "":
		return "outrider run -c " + output.Quote(t.File)
	case len(registered) == 0:
		return "outrider run -c FILE (docs/tutorial.md explains the file)"
	case len(registered) == 1 && registered[0] == config.Dev:
		return "outrider dev" + t.Args() + " --to URL (use the previous URL)"
	}
	return "outrider run -c FILE with these destinations, or start the application that embeds the relay"
}

// ResyncCommand names a configuration file, because a resync needs the table mapping.
func (t *Table) ResyncCommand() string {
	if t.File == "" {
		return "outrider capture resync -c FILE"
	}
	return "outrider capture resync" + t.Args()
}

// Complete completes a command from package ops. registered lists the table's destinations.
func (t *Table) Complete(next string, registered ...string) string {
	if next == ops.RunCommand {
		return t.RunCommand(registered)
	}
	return output.Printable(strings.TrimPrefix(output.WithFlags(": "+next, t.Args()), ": "))
}
