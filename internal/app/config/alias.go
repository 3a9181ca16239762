package config

import (
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// Limits on what all aliases together add to a file. Nested aliases grow exponentially.
const (
	maxAliasValues = 10000
	maxAliasBytes  = maxFile
)

// extensionPrefix begins the top-level keys that only hold anchors, as in Docker Compose.
const extensionPrefix = "x-"

// converter turns a syntax tree into nodes, and expands its aliases.
type converter struct {
	anchors       map[string]*node
	values, bytes int // added by aliases
	// foreign accepts tags, repeated keys and keys that are not strings, which other programs' files can have.
	foreign bool
}

func (c *converter) anchor(n *ast.AnchorNode) (*node, *Problem) {
	name := n.Name.GetToken().Value
	delete(c.anchors, name) // a value cannot contain itself
	value, problem := c.convert(n.Value)
	c.anchors[name] = value
	return value, problem
}

func (c *converter) alias(n *ast.AliasNode) (*node, *Problem) {
	name := n.Value.GetToken().Value
	target := c.anchors[name]
	if target == nil {
		// The name is not shown: it may be a password that begins with *.
		return nil, problemAt(n, "the alias refers to no earlier value; define its anchor first, or put a value that begins with * in quotes")
	}
	value := c.clone(target)
	if c.values > maxAliasValues || c.bytes > maxAliasBytes {
		return nil, problemAt(n, "aliases expand to more than %d values or %v", maxAliasValues, Size(maxAliasBytes))
	}
	return value, nil
}

// clone copies a node, because decoding can modify it, and counts the copy toward the limits.
func (c *converter) clone(n *node) *node {
	c.values++
	c.bytes += len(n.text)
	out := &node{position: n.position, kind: n.kind, text: n.text, unquoted: n.unquoted}
	for _, e := range n.entries {
		c.bytes += len(e.key)
		out.entries = append(out.entries, entry{e.position, e.key, c.clone(e.value)})
	}
	for _, item := range n.items {
		out.items = append(out.items, c.clone(item))
	}
	return out
}

// mergedEntries returns the entries that a merge key (<<) offers, in order of precedence.
func (c *converter) mergedEntries(merge *ast.MappingValueNode) ([]entry, *Problem) {
	value, problem := c.convert(merge.Value)
	if problem != nil {
		return nil, problem
	}
	sources := []*node{value}
	if value.kind == sequence {
		sources = value.items
	}
	var entries []entry
	for _, source := range sources {
		if source.kind != mapping {
			return nil, problemAt(merge.Key, "the merge key << requires a map or a list of maps")
		}
		entries = append(entries, source.entries...)
	}
	return entries, nil
}

// inherit adds the entries whose keys n lacks.
func (n *node) inherit(entries []entry) {
	for _, e := range entries {
		if child(n, e.key) == nil {
			n.entries = append(n.entries, e)
		}
	}
}

func (n *node) dropExtensions() {
	n.entries = slices.DeleteFunc(n.entries, func(e entry) bool { return strings.HasPrefix(e.key, extensionPrefix) })
}
