package cli

import (
	"strings"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/ops"
)

// rowCommand returns a command whose argument is a row ID.
func (t *selectedTable) rowCommand(name, row string) string {
	if row != "" && row[0] == '-' {
		return "outrider " + name + t.args() + " -- " + quote(printable(row))
	}
	return "outrider " + name + " " + quote(printable(row)) + t.args()
}

func (t *selectedTable) redriveCommand(where string) string {
	return "outrider redrive" + option("where", where) + " --dry-run" + t.args()
}

// runCommand returns how to start a relay. It must have the registered destinations, because another
// sink would receive the events that are meant for them.
func (t *selectedTable) runCommand(registered []string) string {
	switch {
	case t.File != "":
		return "outrider run -c " + quote(t.File)
	case len(registered) == 0:
		return "outrider run -c FILE (docs/tutorial.md explains the file)"
	case len(registered) == 1 && registered[0] == config.Dev:
		return "outrider dev" + t.args() + " --to URL (use the previous URL)"
	}
	return "outrider run -c FILE with these destinations, or start the application that embeds the relay"
}

// resyncCommand names a configuration file, because a resync needs the table mapping.
func (t *selectedTable) resyncCommand() string {
	if t.File == "" {
		return "outrider capture resync -c FILE"
	}
	return "outrider capture resync" + t.args()
}

// command completes a command from package ops. registered lists the table's destinations.
func (t *selectedTable) complete(next string, registered ...string) string {
	if next == ops.RunCommand {
		return t.runCommand(registered)
	}
	return printable(strings.TrimPrefix(withFlags(": "+next, t.args()), ": "))
}
