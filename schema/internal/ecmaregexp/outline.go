package ecmaregexp

import "github.com/outrider-dev/outrider/internal/text/regexlimit"

// Outline returns a pattern for package regexp that matches at least the same strings, and whether
// it matches no others.
func (r *Regexp) Outline() (source string, exact bool) {
	if r.linear != nil {
		return r.linear.source, true
	}
	tree, _ := parse(r.source, property) // Compile has accepted it
	if translation, native := tree.root.relaxed().native(); native != nil {
		if terms, _ := regexlimit.Expanded(native); terms <= maxSize {
			return translation, false
		}
	}
	return "", false
}

// relaxed omits lookaround, lets a reference match anything, and removes large repeat counts.
func (n *node) relaxed() *node {
	switch n.kind {
	case nodeLook:
		return &node{kind: nodeSequence}
	case nodeReference:
		return &node{kind: nodeRepeat, max: unbounded, children: []*node{{kind: nodeSet, set: anyChar}}}
	}
	result := *n
	result.children = nil
	for _, child := range n.children {
		result.children = append(result.children, child.relaxed())
	}
	if result.min = min(n.min, maxLinearCount); n.max > maxLinearCount {
		result.max = unbounded
	}
	return &result
}
