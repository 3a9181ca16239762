package adopt

import (
	"slices"
	"strings"
)

// required begins the comment of a line that the user must complete.
const required = "required: "

// ask adds a line without a value, which makes the configuration invalid until it is completed.
func (l *look) ask(key, question string) {
	l.Lines = append(l.Lines, Line{Key: key, Why: required + question})
}

// Questions returns the lines of the mapping that the user must complete.
func (r *Report) Questions() []Line {
	return slices.DeleteFunc(slices.Clone(r.Lines), func(x Line) bool { return x.Value != "" || x.Key == "status" || x.Key == "except" })
}

func (r *Report) asks(key string) bool {
	return slices.ContainsFunc(r.Questions(), func(x Line) bool { return strings.TrimSpace(x.Key) == key })
}

// HasMessages reports whether the rows have a payload or an event type to send.
func (r *Report) HasMessages() bool {
	return r.Table.Payload != "" || r.Table.Type != "" || r.asks("payload")
}

// Configured reports whether the mapping came from a configuration instead of being inferred.
func (r *Report) Configured() bool { return len(r.Lines) == 0 }
