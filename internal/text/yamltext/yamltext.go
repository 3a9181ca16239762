// Package yamltext writes strings for a configuration file, so that neither YAML nor the expansion
// of ${NAME} changes their meaning.
package yamltext

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	plainForm = regexp.MustCompile(`^=?_*[A-Za-z][A-Za-z0-9_.=/-]*$`)
	// keywords are not strings in YAML 1.2 or, for other tools that read the file, in YAML 1.1.
	keywords = []string{"true", "false", "yes", "no", "on", "off", "null", "y", "n"}
)

func isPlain(text string) bool {
	return plainForm.MatchString(text) && !slices.Contains(keywords, strings.ToLower(text))
}

// Quote returns a value in double quotes.
func Quote(text string) string { return strconv.Quote(Escape(text)) }

// Value is like Quote, but omits unnecessary quotes.
func Value(text string) string {
	if isPlain(text) {
		return text
	}
	return Quote(text)
}

// Key returns the key of a map. Variables are not expanded in keys.
func Key(text string) string {
	if isPlain(text) {
		return text
	}
	return strconv.Quote(text)
}

// LiteralTarget keeps the braces in a target's name from being read as fields of a template.
func LiteralTarget(name string) string {
	return strings.NewReplacer("{", "{{", "}", "}}").Replace(name)
}

// Escape protects ${ from expansion.
func Escape(text string) string { return strings.ReplaceAll(text, "${", "$${") }

// Unescape reverses Escape.
func Unescape(text string) string { return strings.ReplaceAll(text, "$${", "${") }
