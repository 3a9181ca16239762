package filter

import (
	"regexp"
	"strconv"
	"strings"
)

// Pattern is a string split at its wildcards. It has at least one element.
type Pattern []string

// Glob returns the pattern in which each * of s matches any text.
func Glob(s string) Pattern { return strings.Split(s, "*") }

// Match reports whether p matches all of s.
func (p Pattern) Match(s string) bool {
	if len(p) == 1 {
		return s == p[0]
	}
	s, ok := strings.CutPrefix(s, p[0])
	for i := 1; ok && i < len(p)-1; i++ {
		_, s, ok = strings.Cut(s, p[i])
	}
	return ok && strings.HasSuffix(s, p[len(p)-1])
}

// String returns p as a filter value.
func (p Pattern) String() string {
	parts := make([]string, len(p))
	for i, part := range p {
		if part != "" || len(p) == 1 {
			parts[i] = Quote(part)
		}
	}
	return strings.Join(parts, "*")
}

// Quote returns the filter value that stands for exactly s.
func Quote(s string) string {
	quoted := strconv.Quote(s)
	if s == "" || len(quoted) != len(s)+2 || strings.ContainsAny(s, ` ,*'<>`) || strings.Contains(s, "..") {
		return quoted
	}
	return s
}

// Term returns the term that selects exactly the given value of a field.
func Term(field, value string) string {
	if name, ok := strings.CutPrefix(field, "header."); ok {
		field = headerField(name)
	}
	return field + ":" + Quote(value)
}

func headerField(name string) string {
	if strings.Contains(name, ":") {
		return "header." + strconv.Quote(name)
	}
	return "header." + Quote(name)
}

// variable matches UUIDs, hexadecimal words and numbers.
var variable = regexp.MustCompile(`\b[[:xdigit:]]+(?:-[[:xdigit:]]+){4}\b|\b[a-fA-F]*\d[[:xdigit:]]*\b|\d+`)

const maxCauseBytes = 300

// FormerCause is what releases up to 0.9.0 had in place of cause.Group. Notes and audit entries
// store its digest, so it must not change.
func FormerCause(message string) string {
	s := strings.Join(strings.Fields(variable.ReplaceAllLiteralString(message, "#")), " ")
	return strings.ToValidUTF8(s[:min(len(s), maxCauseBytes)], "")
}
