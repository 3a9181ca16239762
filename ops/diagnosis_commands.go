package ops

import (
	"strings"

	"github.com/outrider-dev/outrider/internal/text/shell"
)

// The commands in remedies lack the flags that select the table, which only the caller knows.

func commandOption(name, value string) string {
	switch {
	case value == "":
		return ""
	case value[0] == '-':
		return " --" + name + "=" + shell.Quote(value)
	}
	return " --" + name + " " + shell.Quote(value)
}

func rowCommand(name, row string) string {
	if strings.HasPrefix(row, "-") {
		name += " --"
	}
	return "outrider " + name + " " + shell.Quote(row)
}

func previewCommand(verb, where string) string {
	return "outrider " + verb + commandOption("where", where) + " --dry-run"
}

func editCommand(where string) string {
	return "outrider redrive" + commandOption("where", where) + " --payload-file FILE --dry-run"
}

// rowFilter selects one row for one destination. A copy is selected by its origin, whichever IDs the command uses.
func rowFilter(destination, row, origin string) string {
	if origin != "" {
		return FilterTerm("origin", origin) + " " + FilterTerm("destination", destination)
	}
	return FilterTerm("row", row) + " " + FilterTerm("destination", destination)
}
