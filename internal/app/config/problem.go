package config

import (
	"fmt"
	"sort"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/words"
)

// Problem is one thing that is wrong with a file.
type Problem struct {
	Line    int    `json:"line"`
	Column  int    `json:"column,omitempty"`
	Path    string `json:"path,omitempty"` // such as destinations[0].kafka.brokers
	Message string `json:"message"`
	// MissingVariable reports that the cause is an unset or empty environment variable.
	MissingVariable bool `json:"-"`
}

// Error is everything that is wrong with a file, in its order.
type Error struct {
	File     string
	Problems []Problem
}

// Error gives a line per problem.
func (e *Error) Error() string {
	var b strings.Builder
	for i, p := range e.Problems {
		if i > 0 {
			b.WriteByte('\n')
		}
		if b.WriteString(e.File); p.Line > 0 && p.Line < firstOriginLine { // a Draft's keys have no line
			fmt.Fprintf(&b, ":%d", p.Line)
		}
		b.WriteString(": ")
		if p.Path != "" {
			b.WriteString(p.Path + ": ")
		}
		b.WriteString(p.Message)
	}
	return b.String()
}

func (e *Error) sort() {
	sort.SliceStable(e.Problems, func(i, j int) bool {
		a, b := e.Problems[i], e.Problems[j]
		if a.Line != b.Line {
			return a.Line < b.Line
		}
		return a.Column < b.Column
	})
}

// Nearest is the name closest to a mistyped one, or "" if none is close enough
// to have been meant.
func Nearest(s string, names []string) string {
	best, at := "", max(2, len(s)/3)+1
	for _, n := range names {
		if d := words.Distance(strings.ToLower(s), strings.ToLower(n)); d < at {
			best, at = n, d
		}
	}
	return best
}
