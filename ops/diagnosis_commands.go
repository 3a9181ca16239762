package ops

import (
	"fmt"
	"strings"
	"unicode"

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

// exactOption is commandOption for a value that must survive the output, which collapses white space
// and replaces control characters. Such a value is written in the shell's $'...' form.
func exactOption(name, value string) string {
	if !strings.Contains(value, "  ") && !strings.ContainsFunc(value, func(r rune) bool { return r != ' ' && (unicode.IsSpace(r) || unicode.IsControl(r)) }) {
		return commandOption(name, value)
	}
	var escaped strings.Builder
	for _, c := range []byte(value) {
		if c <= ' ' || c > '~' || c == '\'' || c == '\\' {
			fmt.Fprintf(&escaped, `\%03o`, c)
		} else {
			escaped.WriteByte(c)
		}
	}
	return " --" + name + "=$'" + escaped.String() + "'"
}

func batchCommand(name, batch string) string { return "outrider " + name + exactOption("batch", batch) }

func rowCommand(name, row string) string {
	if strings.HasPrefix(row, "-") {
		name += " --"
	}
	return "outrider " + name + " " + shell.Quote(row)
}

func previewCommand(verb, where string) string {
	return "outrider " + verb + commandOption("where", where) + " --dry-run"
}

// discardCommand previews a discard. It adds --as-published if the store reports that a discard requires it.
func (o Overview) discardCommand(where string) string {
	const flag = " --as-published"
	if strings.Contains(o.Status.DiscardWrites, flag) {
		return previewCommand("discard"+flag, where)
	}
	return previewCommand("discard", where)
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
