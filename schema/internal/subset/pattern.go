package subset

import "regexp/syntax"

// One match may take matchSteps, and matchStepsPerByte for each byte of the text.
const (
	matchSteps        = 100_000
	matchStepsPerByte = 16
)

// Pattern is what the comparison needs of the compiled patterns in a schema.
type Pattern interface {
	// Match reports whether text contains a match. The result is unknown if remaining is negative.
	Match(text string, steps int) (matched bool, remaining int)
	// Outline returns a pattern for package regexp that matches at least the same strings, and
	// whether it matches no others.
	Outline() (source string, exact bool)
}

func (s *solver) patternHolds(n *node, text string) truth {
	steps := matchSteps + matchStepsPerByte*len(text)
	matched, remaining := n.pattern.Match(text, steps)
	if s.spend(1 + (steps-remaining)/16); remaining < 0 {
		return maybe
	}
	return truthOf(matched)
}

// program returns the automaton of a pattern, or nil if package regexp cannot compile it.
func (s *solver) program(source string) *syntax.Prog {
	program, known := s.programs[source]
	if known {
		return program
	}
	s.spend(len(source))
	if tree, err := syntax.Parse(source, syntax.Perl); err == nil {
		program, _ = syntax.Compile(tree.Simplify()) // it never fails
		s.spend(len(program.Inst))
	}
	s.programs[source] = program
	return program
}
