package ecmaregexp

import (
	"fmt"
	"math"
	"regexp/syntax"
	"strings"
)

// unbounded is the maximum of a repetition that has none.
const unbounded = math.MaxInt32

type nodeKind uint8

const (
	nodeSet nodeKind = iota // one character
	nodeSequence
	nodeAlternatives
	nodeRepeat
	nodeGroup // capturing
	nodeLook
	nodeReference
	nodeStart
	nodeEnd
	nodeBoundary
)

// tree is a parsed pattern.
type tree struct {
	root       *node
	groups     int
	size       int // its terms and character ranges
	references []*node
	// ambiguous reports a class that is probably meant in Go's syntax, such as []a] or [^]a].
	ambiguous bool
}

type node struct {
	kind     nodeKind
	children []*node
	set      charSet

	min, max             int
	lazy, behind, negate bool

	// group is the index of a group, from 0. A repetition contains those from group up to endGroup.
	group, endGroup int
	// name is the name or number in a reference, and targets are the groups that have it.
	name       string
	targets    []int
	ignoreCase bool
}

// native returns n in the syntax of package regexp, as text and parsed. The latter is nil if that package cannot express n.
func (n *node) native() (string, *syntax.Regexp) {
	var translation strings.Builder
	if !n.translate(&translation) {
		return "", nil
	}
	parsed, _ := syntax.Parse(translation.String(), syntax.Perl) // it limits nested repeat counts
	return translation.String(), parsed
}

// translate writes n in the syntax of package regexp, or returns false if that has no equivalent.
func (n *node) translate(b *strings.Builder) bool {
	switch n.kind {
	case nodeLook, nodeReference:
		return false
	case nodeSet:
		n.set.translate(b)
	case nodeStart:
		b.WriteString(`\A`)
	case nodeEnd:
		b.WriteString(`\z`)
	case nodeBoundary:
		if n.negate {
			b.WriteString(`\B`)
		} else {
			b.WriteString(`\b`)
		}
	default:
		return n.translateChildren(b)
	}
	return true
}

// translateChildren omits captures and laziness, which do not affect whether there is a match.
func (n *node) translateChildren(b *strings.Builder) bool {
	b.WriteString("(?:")
	for i, child := range n.children {
		if i > 0 && n.kind == nodeAlternatives {
			b.WriteByte('|')
		}
		if !child.translate(b) {
			return false
		}
	}
	b.WriteByte(')')
	switch {
	case n.kind != nodeRepeat:
	case n.max == unbounded:
		fmt.Fprintf(b, "{%d,}", n.min)
	default:
		fmt.Fprintf(b, "{%d,%d}", n.min, n.max)
	}
	return n.min <= maxLinearCount && (n.max <= maxLinearCount || n.max == unbounded)
}

// maxLinearCount is the largest repeat count of package regexp, which reads a very large one as text.
const maxLinearCount = 1000
