package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
)

// failure is an error as JSON.
type failure struct {
	Error    string           `json:"error"`
	Hint     string           `json:"hint,omitempty"`
	Problems []config.Problem `json:"problems,omitempty"` // of a configuration file, each by itself
	Code     int              `json:"exit_code"`
}

// fail prints an error with its hint, and returns code.
func (p *printer) fail(err error, code int) int {
	var invalid *config.Error
	hint := p.hints.Apply(outrider.Hint(err))
	if errors.As(err, &invalid) && hint == "" {
		hint = "see docs/reference/configuration.md for all keys and their defaults"
		other := func(problem config.Problem) bool { return !problem.MissingVariable }
		if !slices.ContainsFunc(invalid.Problems, other) {
			hint = "set the variable in this command's environment, for example: NAME=value outrider ..."
		}
	}
	// Drivers spread an error over lines.
	text := strings.Join(strings.Fields(p.redact(err.Error())), " ")
	if p.json {
		f := failure{Error: text, Hint: p.redact(hint), Code: code}
		if invalid != nil {
			f.Error, f.Problems = p.redact(err.Error()), invalid.Problems
		}
		enc := json.NewEncoder(p.err)
		enc.SetEscapeHTML(false)
		_ = enc.Encode(f) // like every write to the terminal
		return code
	}
	switch {
	case errors.As(err, &invalid):
		for line := range strings.SplitSeq(invalid.Error(), "\n") {
			fmt.Fprintf(p.err, "error: %s\n", p.redact(line))
		}
	default:
		fmt.Fprintf(p.err, "error: %s\n", text)
	}
	if hint != "" {
		fmt.Fprintf(p.err, "hint: %s\n", p.redact(hint))
	}
	return code
}
