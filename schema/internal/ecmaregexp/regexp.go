// Package ecmaregexp matches the regular expressions of ECMA-262 (2025) within a limit on work.
//
// A pattern is read as with JavaScript's u flag, except that any punctuation can be escaped,
// and that ], { and } need no escape where they have no meaning. A pattern that is valid only in
// the syntax of package regexp has the meaning that it has there.
//
// An automaton matches every pattern that package regexp can express, in linear time. The others need
// backtracking. Package regexp cannot limit a match, and backtracking libraries limit it by elapsed time,
// which would make the result depend on the load of the machine. Both matchers here count their steps.
package ecmaregexp

import (
	"errors"
	"fmt"
	"regexp/syntax"

	"github.com/outrider-dev/outrider/internal/text/regexlimit"
)

// maxTotalSize limits the patterns of one Compiler. It also counts the expanded terms of their automata.
const maxTotalSize = 1_000_000

var errTotalSize = fmt.Errorf("the schema's patterns together expand to more than %d terms and character ranges", maxTotalSize)

// Regexp is a compiled pattern. It is safe for concurrent use.
type Regexp struct {
	source string
	// Exactly one of these is set.
	linear  *automaton
	program *program
}

// Compiler compiles the patterns of one schema within a common limit on their size. Equal patterns
// share one Regexp. The zero value is ready to use. Only calls for known patterns can be concurrent.
type Compiler struct {
	known map[string]compiled
	size  int
}

type compiled struct {
	regexp *Regexp
	err    error
}

// Compile parses a pattern.
func (c *Compiler) Compile(source string) (*Regexp, error) {
	result, known := c.known[source]
	if !known {
		if c.known == nil {
			c.known = map[string]compiled{}
		}
		result.regexp, result.err = c.compile(source)
		c.known[source] = result
	}
	return result.regexp, result.err
}

func (c *Compiler) compile(source string) (*Regexp, error) {
	if c.size > maxTotalSize {
		return nil, errTotalSize
	}
	tree, err := parse(source, property)
	if c.size += tree.size; errors.Is(err, errTooLarge) {
		return nil, err
	}
	if err != nil || tree.ambiguous {
		if native, nativeErr := regexlimit.Parse(source); nativeErr == nil {
			c.size += storedRanges(native)
			return c.compileLinear(source, source, native)
		}
	}
	if err != nil {
		return nil, err
	}
	if translation, native := tree.root.native(); native != nil {
		return c.compileLinear(source, translation, native)
	}
	if c.size > maxTotalSize {
		return nil, errTotalSize
	}
	return &Regexp{source: source, program: assemble(tree)}, nil
}

// compileLinear does not count expanded ranges, because the copies of a class share them.
func (c *Compiler) compileLinear(source, translation string, native *syntax.Regexp) (*Regexp, error) {
	terms, _ := regexlimit.Expanded(native)
	if c.size += terms; c.size > maxTotalSize {
		return nil, errTotalSize
	}
	program, err := syntax.Compile(native.Simplify())
	if err != nil {
		return nil, err
	}
	return &Regexp{source: source, linear: &automaton{translation, program, program.StartCond()&syntax.EmptyBeginText != 0}}, nil
}

func storedRanges(native *syntax.Regexp) int {
	ranges := len(native.Rune) / 2
	for _, sub := range native.Sub {
		ranges += storedRanges(sub)
	}
	return ranges
}

// Check returns an error if a pattern has invalid syntax. It takes less work than Compile.
func Check(source string) error {
	_, err := parse(source, checkProperty)
	if err == nil {
		return nil
	}
	if _, nativeErr := regexlimit.Parse(source); nativeErr == nil {
		return nil
	}
	return err
}

// String returns the pattern as it was written.
func (r *Regexp) String() string { return r.source }

// Match reports whether text contains a match, and how many of the given steps remain.
// If remaining is negative, Match ran out of steps or memory, and the result is unknown.
func (r *Regexp) Match(text string, steps int) (matched bool, remaining int) {
	if r.linear != nil {
		return r.linear.search(text, steps)
	}
	return r.program.search(text, steps)
}
