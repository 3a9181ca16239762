package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
)

// position is where something stands in the file, from 1.
type position struct {
	line, column int
	inMinutes    bool // the value of the key is written like 6m
}

// node is the part of YAML that a configuration needs: aliases and merge keys
// are expanded, and there are no tags.
type node struct {
	position
	kind     kind
	text     string // of a scalar
	unquoted bool   // the scalar is a string without quotes
	entries  []entry
	items    []*node
}

type entry struct {
	position
	key   string
	value *node
}

type kind uint8

const (
	scalar kind = iota
	null
	mapping
	sequence
)

func (k kind) String() string {
	return [...]string{"a single value", "empty", "a map", "a list"}[k]
}

// parse reads one YAML document.
func parse(data []byte) (*node, *Problem) {
	text, err := plainText(data)
	if err != nil {
		return nil, &Problem{Line: 1, Message: err.Error()}
	}
	return new(converter).parse(text)
}

func (c *converter) parse(data []byte) (n *node, err *Problem) {
	// The library has been seen to panic on texts that no person writes.
	defer func() {
		if r := recover(); r != nil {
			n, err = nil, &Problem{Line: 1, Message: "invalid YAML"}
		}
	}()
	if err := checkRuns(data); err != nil {
		return nil, err
	}
	tokens := lexer.Tokenize(string(data))
	if err := checkShape(tokens); err != nil {
		return nil, err
	}
	var options []parser.Option
	if c.foreign {
		options = append(options, parser.AllowDuplicateMapKey())
	} else {
		tokens = joinNumbers(tokens)
	}
	file, perr := parser.Parse(tokens, 0, options...)
	switch {
	case perr != nil && c.foreign: // the library's message can quote a password
		return nil, &Problem{Line: syntaxProblem(perr).Line, Message: "invalid YAML"}
	case perr != nil:
		return nil, explainSyntax(data, syntaxProblem(perr))
	}
	var body ast.Node
	for _, doc := range file.Docs {
		switch {
		case doc.Body == nil, doc.Body.Type() == ast.DirectiveType:
		case body != nil:
			return nil, problemAt(doc.Body, "the file contains more than one YAML document; merge them")
		default:
			body = doc.Body
		}
	}
	if body == nil {
		return &node{kind: null, position: position{line: 1, column: 1}}, nil
	}
	c.anchors = map[string]*node{}
	return c.convert(body)
}

// syntaxProblem avoids the Error method of the library's errors, which takes quadratic time to quote a line.
func syntaxProblem(err error) *Problem {
	at, ok := errors.AsType[yaml.Error](err)
	if !ok {
		return &Problem{Line: 1, Message: "invalid YAML: " + firstLine(err.Error())}
	}
	p := &Problem{Line: 1, Message: "invalid YAML: " + firstLine(at.GetMessage())}
	if t := at.GetToken(); t != nil && t.Position != nil {
		p.Line, p.Column = t.Position.Line, t.Position.Column
	}
	return p
}

// template is a value that YAML takes for a map with something behind it.
var template = regexp.MustCompile(`([A-Za-z_][\w-]*):\s+(\{[^\s{}"',]*\}[^\s,\]"']+)`)

// explainSyntax adds the fix to a syntax error caused by an unusual space or an unquoted template.
func explainSyntax(data []byte, p *Problem) *Problem {
	lines := strings.Split(string(data), "\n")
	if p.Line > len(lines) {
		return p
	}
	if strings.ContainsAny(lines[p.Line-1], "\u00a0\u3000") {
		p.Message += "; replace the non-breaking or full-width space in this line with an ordinary one"
	}
	m := template.FindStringSubmatch(lines[p.Line-1])
	if m == nil {
		return p
	}
	value := m[2]
	for range strings.Count(value, "}") - strings.Count(value, "{") { // of the map around it
		value = strings.TrimSuffix(value, "}")
	}
	p.Message = fmt.Sprintf("invalid YAML: put a value that begins with { in quotes, as in %s: %q", m[1], value)
	return p
}

func firstLine(s string) string {
	s, _, _ = strings.Cut(s, "\n")
	return s
}

func problemAt(n ast.Node, format string, args ...any) *Problem {
	at := positionOf(n.GetToken())
	return &Problem{Line: at.line, Column: at.column, Message: fmt.Sprintf(format, args...)}
}

func positionOf(t *token.Token) position {
	if t == nil || t.Position == nil {
		return position{line: 1, column: 1}
	}
	return position{line: t.Position.Line, column: t.Position.Column}
}

func (c *converter) convert(n ast.Node) (*node, *Problem) {
	out := &node{position: positionOf(n.GetToken())}
	switch n := n.(type) {
	case *ast.StringNode:
		out.text, out.unquoted = n.Value, n.Token.Type == token.StringType
	case *ast.LiteralNode:
		out.text = n.Value.Value
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.InfinityNode, *ast.NanNode:
		out.text = n.GetToken().Value
	case *ast.NullNode:
		out.kind = null
	case *ast.MappingNode:
		return out, c.addEntries(out, n.Values)
	case *ast.MappingValueNode:
		return out, c.addEntries(out, []*ast.MappingValueNode{n})
	case *ast.SequenceNode:
		out.kind = sequence
		for _, v := range n.Values {
			item, err := c.convert(v)
			if err != nil {
				return nil, err
			}
			out.items = append(out.items, item)
		}
	case *ast.AnchorNode:
		return c.anchor(n)
	case *ast.AliasNode:
		return c.alias(n)
	case *ast.TagNode:
		if c.foreign {
			return c.convert(n.Value)
		}
		return nil, problemAt(n, "tags such as %s are not supported", n.Start.Value)
	default:
		return nil, problemAt(n, "this YAML syntax is not supported")
	}
	return out, nil
}

// addEntries takes a map's keys. The library has refused a key that stands twice.
func (c *converter) addEntries(out *node, values []*ast.MappingValueNode) *Problem {
	out.kind = mapping
	var merged []entry
	for i, v := range values {
		at := positionOf(v.Key.GetToken())
		if i == 0 {
			// The token of a map is the colon behind its first key.
			out.position = at
		}
		if v.Key.IsMergeKey() {
			entries, err := c.mergedEntries(v)
			if err != nil {
				return err
			}
			merged = append(merged, entries...)
			continue
		}
		if _, ok := v.Key.(*ast.StringNode); !ok && !c.foreign {
			return problemAt(v.Key, "a key must be a plain string")
		}
		value, err := c.convert(v.Value)
		if err != nil {
			return err
		}
		if value.kind == null {
			value.position = at
		}
		out.entries = append(out.entries, entry{at, v.Key.GetToken().Value, value})
	}
	out.inherit(merged)
	return nil
}
