package output

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
)

// failure is an error as JSON.
type failure struct {
	Error    string           `json:"error"`
	Hint     string           `json:"hint,omitempty"`
	Problems []config.Problem `json:"problems,omitempty"` // of a configuration file, each by itself
	Code     int              `json:"exit_code"`
}

// Fail prints an error with its hint, and returns code.
func (p *Printer) Fail(err error, code int) int {
	var invalid *config.Error
	hint := p.Hints.Apply(outrider.Hint(err))
	if errors.As(err, &invalid) && hint == "" {
		hint = "see docs/reference/configuration.md for all keys and their defaults"
		other := func(problem config.Problem) bool { return !problem.MissingVariable }
		if !slices.ContainsFunc(invalid.Problems, other) {
			hint = "set the variable in this command's environment, for example: NAME=value outrider ..."
		}
	}
	// Drivers spread an error over lines.
	text := strings.Join(strings.Fields(p.Redact(err.Error())), " ")
	if p.JSON {
		f := failure{Error: text, Hint: p.Redact(hint), Code: code}
		if invalid != nil {
			f.Error, f.Problems = p.Redact(err.Error()), invalid.Problems
		}
		enc := json.NewEncoder(p.Err)
		enc.SetEscapeHTML(false)
		_ = enc.Encode(f) // like every write to the terminal
		return code
	}
	switch {
	case errors.As(err, &invalid):
		for line := range strings.SplitSeq(invalid.Error(), "\n") {
			fmt.Fprintf(p.Err, "error: %s\n", p.Redact(line))
		}
	default:
		fmt.Fprintf(p.Err, "error: %s\n", text)
	}
	if hint != "" {
		fmt.Fprintf(p.Err, "hint: %s\n", p.Redact(hint))
	}
	return code
}
