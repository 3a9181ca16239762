package ecmaregexp

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
)

var modifierForm = regexp.MustCompile(`^\?([ims]{0,3})(-[ims]{0,3})?:`)

// modifiers are the flags that a group such as (?i:...) or (?-i:...) changes for its content.
type modifiers struct{ ignoreCase, multiline, dotAll bool }

// modified reads the content of a group that does not capture. form has the submatches of modifierForm.
func (p *parser) modified(form []string) *node {
	outer, added, removed := p.modifiers, form[1], form[2]
	for flag, value := range map[string]*bool{"i": &p.ignoreCase, "m": &p.multiline, "s": &p.dotAll} {
		if strings.Count(form[0], flag) > 1 || added+removed == "-" {
			p.fail("(%s must name at least one flag, and each at most once", form[0])
		}
		*value = strings.Contains(added, flag) || *value && !strings.Contains(removed, flag)
	}
	n := p.enclosed()
	p.modifiers = outer
	return n
}

// neighbor asserts that the previous or next character is in a set, or that it is not.
func neighbor(set charSet, behind, negate bool) *node {
	return &node{kind: nodeLook, behind: behind, negate: negate, children: []*node{{set: set}}}
}

// anchor returns ^ or $.
func (p *parser) anchor(kind nodeKind) *node {
	if p.multiline {
		return neighbor(dot, kind == nodeStart, true)
	}
	return &node{kind: kind}
}

// boundary returns \b or \B. If case is ignored, two more characters belong to words.
func (p *parser) boundary(negate bool) *node {
	if !p.ignoreCase {
		return &node{kind: nodeBoundary, negate: negate}
	}
	letters := p.fold(word)
	return &node{kind: nodeAlternatives, children: []*node{
		{kind: nodeSequence, children: []*node{neighbor(letters, true, false), neighbor(letters, false, !negate)}},
		{kind: nodeSequence, children: []*node{neighbor(letters, true, true), neighbor(letters, false, negate)}},
	}}
}

// casedChars lists the characters that have another case, in order.
var casedChars = sync.OnceValue(func() (chars []rune) {
	for c := range unicode.MaxRune {
		if unicode.SimpleFold(c) != c {
			chars = append(chars, c)
		}
	}
	return chars
})

// fold adds the other cases of a set's characters, if case is ignored.
func (p *parser) fold(set charSet) charSet {
	if !p.ignoreCase {
		return set
	}
	ranges, cased := slices.Clone(set), casedChars()
	for _, r := range set {
		for i, _ := slices.BinarySearch(cased, r.first); i < len(cased) && cased[i] <= r.last; i++ {
			p.grow(1)
			for other := unicode.SimpleFold(cased[i]); other != cased[i]; other = unicode.SimpleFold(other) {
				if other < r.first || other > r.last {
					ranges = append(ranges, charRange{other, other})
				}
			}
		}
	}
	return newCharSet(ranges)
}
