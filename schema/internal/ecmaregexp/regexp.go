// Package ecmaregexp matches the regular expressions of ECMA-262 within a limit on work.
//
// A pattern is read as with JavaScript's u flag, except that any punctuation can be escaped,
// and that ], { and } need no escape where they have no meaning. A pattern that is valid only in
// the syntax of package regexp has the meaning that it has there.
//
// Package regexp matches every pattern that it can express, in linear time. The others need
// backtracking. Existing backtracking libraries limit it by elapsed time, which would make the
// result depend on the load of the machine, so this package has a matcher that counts its steps.
package ecmaregexp

import (
	"regexp"
	"strings"
)

// Regexp is a compiled pattern. It is safe for concurrent use.
type Regexp struct {
	source string
	// Exactly one of these is set.
	linear  *regexp.Regexp
	program *program
}

// Compile parses a pattern.
func Compile(source string) (*Regexp, error) {
	tree, err := parse(source, property)
	if err != nil || tree.ambiguous {
		if native, nativeErr := regexp.Compile(source); nativeErr == nil {
			return &Regexp{source: source, linear: native}, nil
		}
	}
	if err != nil {
		return nil, err
	}
	var translation strings.Builder
	if tree.root.translate(&translation) {
		if linear, err := regexp.Compile(translation.String()); err == nil { // it limits repeat counts
			return &Regexp{source: source, linear: linear}, nil
		}
	}
	return &Regexp{source: source, program: assemble(tree)}, nil
}

// Check returns an error if a pattern has invalid syntax. It takes less work than Compile.
func Check(source string) error {
	_, err := parse(source, checkProperty)
	if err == nil {
		return nil
	}
	if _, nativeErr := regexp.Compile(source); nativeErr == nil {
		return nil
	}
	return err
}

// String returns the pattern as it was written.
func (r *Regexp) String() string { return r.source }

// Backtracks reports whether Match takes steps.
func (r *Regexp) Backtracks() bool { return r.program != nil }

// Match reports whether text contains a match, and how many of the given steps remain.
// If remaining is negative, Match ran out of steps or memory, and the result is unknown.
func (r *Regexp) Match(text string, steps int) (matched bool, remaining int) {
	if r.linear != nil {
		return r.linear.MatchString(text), steps
	}
	return r.program.search(text, steps)
}
