package sqldb

import (
	"regexp"
	"strings"
)

// Finds reports whether the index finds the rows with a value in a column without reading all others.
func (x Index) Finds(column, value string) bool {
	if x.Where == "" {
		return x.BeginsWith(column)
	}
	return Selects(x.Where, column, value)
}

// Selects reports whether a condition refers to a column and accepts a value, by naming it or by
// excluding other values.
func Selects(condition, column, word string) bool {
	text, name := strings.ToLower(condition), regexp.QuoteMeta(strings.ToLower(column))
	names := strings.Contains(text, strings.ToLower(word)) || word == "false" && strings.Contains(text, "0")
	not := regexp.MustCompile(`\bnot\s+\(?["` + "`" + `]?` + name + `\b|\b` + name + `["` + "`" + `)]*(?:::[\w ]+)?\s*(?:<>|!=|(?:is\s+)?not\b)`)
	return strings.Contains(text, strings.ToLower(column)) && names != not.MatchString(text)
}
