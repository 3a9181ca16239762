package schema

import (
	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/outrider-dev/outrider/schema/internal/ecmaregexp"
)

// patternStepsPerStep is how many steps of a match count as one step of the work limit.
const patternStepsPerStep = 16

// regexFormat checks the syntax only. The library's format would compile a pattern for each payload.
var regexFormat = &jsonschema.Format{Name: "regex", Validate: func(value any) error {
	if source, ok := value.(string); ok {
		return ecmaregexp.Check(source)
	}
	return nil
}}

// jsonPattern is the library's view of a pattern. Its MatchString cannot return an error, so
// it reports the work limit through the budget of its owner.
type jsonPattern struct {
	*ecmaregexp.Regexp
	// owner is nil in the copy of a schema that is not metered. A pattern then has a limit
	// of its own, at which it does not match, so it must not decide on a payload.
	owner *meteredValidator
}

func (p *jsonPattern) MatchString(text string) bool {
	if p.owner == nil {
		return (&work{budget: baseSteps}).match(p, text)
	}
	return p.owner.match(p, text)
}

// match compares text with a pattern. The result is meaningless if exceeded is true.
func (w *work) match(p *jsonPattern, text string) bool {
	if w.exceeded() {
		return false
	}
	matched, remaining := p.Match(text, int(w.budget)*patternStepsPerStep)
	if w.budget = budget(remaining / patternStepsPerStep); remaining < 0 {
		w.budget, w.exhaustedBy = -1, p
	}
	return matched
}
