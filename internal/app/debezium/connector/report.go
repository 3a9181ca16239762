package connector

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// report collects what the user must know about a conversion.
type report struct {
	Result
	problems []string
}

// message is one printable line, whatever the file contains.
func message(format string, args ...any) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, showVariables.Replace(fmt.Sprintf(format, args...)))
}

func appendNew(list []string, item string) []string {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

// warn reports an assumption, or a step that the user must take.
func (r *report) warn(format string, args ...any) {
	r.Warnings = appendNew(r.Warnings, message(format, args...))
}

// variable records an environment variable, and returns a reference to it.
func (r *report) variable(name, purpose string) string {
	if !slices.ContainsFunc(r.Variables, func(v config.Variable) bool { return v.Name == name }) {
		r.Variables = append(r.Variables, config.Variable{Name: name, Purpose: message("%s", purpose)})
	}
	return variableStart + name + variableEnd
}
