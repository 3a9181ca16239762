package state

import (
	"encoding/json"
	"strings"

	"github.com/outrider-dev/outrider/store"
)

// SnoozeLine is the first line of the column errors while a task snoozes. Each snooze rewrites it.
// It has no field of a store.AttemptError, so releases before 0.9.0 do not show it as a failure.
type SnoozeLine struct {
	Snooze store.Snooze `json:"snooze"`
	// Failures is the number of attempts that the task had used. Those releases leave the line in place after a failure.
	Failures int `json:"failures"`
}

// SnoozeLinePattern is a LIKE pattern for the values of the column errors that begin with a SnoozeLine.
const SnoozeLinePattern = `'__snooze%'`

// CutSnoozeLine splits a value of the column errors. line is nil if the value begins with none.
func CutSnoozeLine(errors string) (line *SnoozeLine, attempts string) {
	first, rest, _ := strings.Cut(errors, "\n")
	if json.Unmarshal([]byte(first), &line) != nil || line == nil || line.Snooze.Count == 0 {
		return nil, errors
	}
	return line, rest
}
