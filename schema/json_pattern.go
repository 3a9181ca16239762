package schema

import (
	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/outrider-dev/outrider/schema/internal/ecmaregexp"
)

// patternStepsPerStep is how many steps of backtracking count as one step of the work limit.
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
	// owner is nil in the copy of a schema that is not metered. A pattern that backtracks
	// then has a limit of its own, at which it does not match, so it must not decide on a payload.
	owner *meteredValidator
}

func (p *jsonPattern) MatchString(text string) bool {
	owner := p.owner
	if owner == nil {
		matched, _ := p.Match(text, baseSteps*patternStepsPerStep)
		return matched
	}
	if owner.exceeded() {
		return false
	}
	matched, remaining := p.Match(text, int(owner.budget)*patternStepsPerStep)
	if owner.budget = budget(remaining / patternStepsPerStep); remaining < 0 {
		owner.budget, owner.exhaustedBy = -1, p
	}
	return matched
}

// backtracks reports whether a pattern, which can be nil, needs a metered validator.
func backtracks(pattern jsonschema.Regexp) bool {
	p, ok := pattern.(*jsonPattern)
	return ok && p.Backtracks()
}
