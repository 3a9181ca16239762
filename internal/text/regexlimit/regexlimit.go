// Package regexlimit limits the regular expressions that users write in Go's syntax.
//
// Package regexp copies the operand of a counted repetition, and can give each copy its own
// character ranges. A short pattern can therefore need hundreds of megabytes.
package regexlimit

import (
	"fmt"
	"regexp"
	"regexp/syntax"
)

const (
	// MaxBytes applies before parsing, which expands Unicode classes and case folding.
	MaxBytes = 4 << 10
	// MaxSize limits the terms and character ranges of a pattern whose repetitions are expanded.
	MaxSize = 20_000
)

// Parse refuses a pattern that is longer than MaxBytes. It does not expand repetitions.
func Parse(source string) (*syntax.Regexp, error) {
	if len(source) > MaxBytes {
		return nil, fmt.Errorf("the pattern is longer than %d bytes", MaxBytes)
	}
	return syntax.Parse(source, syntax.Perl)
}

// Compile is like regexp.Compile, but applies both limits. It also returns the pattern's size.
func Compile(source string) (_ *regexp.Regexp, size int, _ error) {
	tree, err := Parse(source)
	if err != nil {
		return nil, 0, err
	}
	terms, ranges := Expanded(tree)
	if size = terms + ranges; size > MaxSize {
		return nil, size, fmt.Errorf("the pattern expands to more than %d terms and character ranges", MaxSize)
	}
	compiled, err := regexp.Compile(source)
	return compiled, size, err
}

// Expanded returns the number of terms and character ranges that a pattern has after its repetitions
// are expanded. The pattern's program has about as many instructions as it has terms.
func Expanded(tree *syntax.Regexp) (terms, ranges int) {
	if tree.Op == syntax.OpLiteral {
		return len(tree.Rune), 0
	}
	terms, ranges = 1, len(tree.Rune)/2
	for _, sub := range tree.Sub {
		t, r := Expanded(sub)
		terms, ranges = terms+t, ranges+r
	}
	if tree.Op == syntax.OpRepeat {
		copies := max(1, tree.Min, tree.Max)
		return terms * copies, ranges * copies
	}
	return terms, ranges
}
