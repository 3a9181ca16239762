package pollquery

import (
	"fmt"

	"github.com/outrider-dev/outrider"
)

// Below these limits, the time to read a statement is about proportional to its length.
const (
	maxBytes  = 64 << 10
	maxTokens = 5000 // about 1,000 conditions
	maxDepth  = 32   // of parentheses and brackets
	// maxQueries counts each use of a WITH query, because a chain of them can double at each step.
	maxQueries = 32
)

func limitError(limit int, what string) error {
	return outrider.WithHint(fmt.Errorf("the query has more than %d %s", limit, what), "pass only the statement that selects the pending rows, or omit --query and write its condition as where")
}

// checkSize returns an error if there are too many tokens, or they are nested too deeply.
func (ts tokens) checkSize() error {
	if len(ts) > maxTokens {
		return limitError(maxTokens, "names, values and operators")
	}
	depth := 0
	for _, t := range ts {
		if t.is(")", "]") {
			depth--
		} else if t.is("(", "[") {
			if depth++; depth > maxDepth {
				return limitError(maxDepth, "levels of parentheses")
			}
		}
	}
	return nil
}
