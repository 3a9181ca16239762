package rowstore

import (
	"slices"
	"strings"
)

// pendingValues returns the status values that mean "to be sent".
func (e *events) pendingValues() []string {
	return append([]string{e.Status.Pending}, e.AlsoPending...)
}

// isAny returns the condition that the status is one of the values.
func (e *events) isAny(values []string) string {
	if len(values) == 1 {
		return e.is(values[0])
	}
	var literals []string
	for _, value := range values {
		if value != "NULL" {
			literals = append(literals, e.word(value))
		}
	}
	in := e.col(e.Status.Column) + ` in (` + strings.Join(literals, `, `) + `)`
	if slices.Contains(values, "NULL") {
		return `(` + in + ` or ` + e.is("NULL") + `)`
	}
	return in
}
