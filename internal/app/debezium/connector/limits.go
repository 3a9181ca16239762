package connector

import (
	"fmt"
	"regexp"

	"github.com/outrider-dev/outrider/internal/text/regexlimit"
)

// The conversion compares options, list entries and patterns with each other, so their numbers are limited.
const (
	maxFileDepth  = 4
	maxConnectors = 1000
	maxOptions    = 500
	maxNameBytes  = 512
	maxValueBytes = 16 << 10
	maxTransforms = 100
	// maxTableBytes exceeds the length of any SCHEMA.TABLE.
	maxTableBytes = 512
	// maxPatternWork limits the sum of the sizes of patterns, each counted whenever it is applied.
	maxPatternWork = 1_000_000
)

var (
	errLongName    = fmt.Errorf("the name of an option has more than %d bytes", maxNameBytes)
	errPatternWork = fmt.Errorf("evaluating the connector's patterns takes more than %d steps", maxPatternWork)
)

func (p Properties) checkLimits() error {
	if len(p) > maxOptions {
		return fmt.Errorf("a connector or worker has more than %d options", maxOptions)
	}
	for name, value := range p {
		if len(name) > maxNameBytes {
			return errLongName
		}
		if len(value) > maxValueBytes {
			return fmt.Errorf("the value of %q has more than %d bytes", name, maxValueBytes)
		}
	}
	return nil
}

// compile compiles a pattern that will be matched with text. Beyond the limit on work, the import fails.
func (s *settings) compile(pattern, text string) (compiled *regexp.Regexp, err error) {
	if s.patternWork > maxPatternWork {
		return nil, errPatternWork
	}
	compiled, size, err := regexlimit.Compile(pattern)
	const bytesPerStep = 16
	if s.patternWork += len(pattern) + size*(1+len(text)/bytesPerStep); s.patternWork > maxPatternWork {
		s.problems = append(s.problems, errPatternWork.Error())
		return nil, errPatternWork
	}
	return compiled, err
}
