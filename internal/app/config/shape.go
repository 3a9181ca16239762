package config

import (
	"fmt"

	"github.com/goccy/go-yaml/token"
)

// Limits on a YAML document. The library's parser stores the whole path in each node, copies a map for
// each of its keys, and moves all following tokens for each empty value. Without limits, each is quadratic.
const (
	maxDepth     = 64 // a configuration needs six
	maxPathBytes = 1024
	maxKeys      = 1000
	maxValues    = 30_000
)

// maxRun limits consecutive empty lines, and repetitions of <, - or a dot. The library's lexer is quadratic in both.
const maxRun = 250

// checkRuns applies maxRun before the lexer runs.
func checkRuns(data []byte) *Problem {
	line, breaks, repeats := 1, 0, 0
	for i, c := range data {
		switch c {
		case '\n', '\r':
			line, breaks = line+1, breaks+1
		case ' ', '\t':
		default:
			breaks = 0
		}
		if repeats++; i == 0 || c != data[i-1] || c != '<' && c != '-' && c != '.' {
			repeats = 1
		}
		if breaks-1 > maxRun || repeats > maxRun {
			return &Problem{Line: line, Message: fmt.Sprintf("the YAML repeats an empty line, <, - or a dot more than %d times in a row", maxRun)}
		}
	}
	return nil
}

// collection is a map or list that encloses a token.
type collection struct {
	// indent is 0 within brackets. Otherwise it is twice the column, plus one for a list, which can have the column of its key.
	indent    int
	keys      int
	pathBytes int // of the keys up to the current entry
}

// shape follows the nesting of a document through its tokens.
type shape struct {
	open              []collection // the first stands for the document
	values, documents int
}

// checkShape applies the limits before the parser runs.
func checkShape(tokens token.Tokens) *Problem {
	s := shape{open: []collection{{}}}
	var start, key *token.Token // the first and the last token of what can be a key
	for _, t := range tokens {
		switch t.Type {
		case token.CommentType:
			continue
		case token.MappingValueType:
			if start == nil || start.Position.Line != t.Position.Line {
				start = t
			}
			s.enter(2*start.Position.Column, key)
		case token.MappingKeyType:
			s.enter(2*t.Position.Column, nil)
		case token.SequenceEntryType:
			s.enter(2*t.Position.Column+1, nil)
		case token.MappingStartType, token.SequenceStartType:
			s.open = append(s.open, collection{pathBytes: s.innermost().pathBytes})
			s.values++
		case token.MappingEndType, token.SequenceEndType:
			s.leave(0)
			s.open = s.open[:max(1, len(s.open)-1)]
		case token.CollectEntryType:
			s.leave(0)
			s.values++
		case token.DocumentHeaderType, token.DocumentEndType:
			s.documents++
		default:
			if start == nil || start.Position.Line != t.Position.Line {
				start = t
			}
			key = t
			continue
		}
		if start, key = nil, nil; s.exceeded() != "" {
			return &Problem{Line: t.Position.Line, Column: t.Position.Column, Message: s.exceeded()}
		}
	}
	return nil
}

func (s *shape) innermost() *collection { return &s.open[len(s.open)-1] }

// leave closes the collections that are indented further.
func (s *shape) leave(indent int) {
	for s.innermost().indent > indent {
		s.open = s.open[:len(s.open)-1]
	}
}

// enter starts an entry of a map or list. key can be nil.
func (s *shape) enter(indent int, key *token.Token) {
	indent = max(indent, 1)
	if s.leave(indent); s.innermost().indent != indent {
		s.open = append(s.open, collection{indent: indent})
	}
	c := s.innermost()
	if c.pathBytes = s.open[len(s.open)-2].pathBytes; key != nil {
		c.pathBytes += len(key.Value)
	}
	if s.values++; indent%2 == 0 {
		c.keys++
	}
}

// exceeded describes the limit that the current entry exceeds, or returns "".
func (s *shape) exceeded() string {
	switch c := s.innermost(); {
	case len(s.open)-1 > maxDepth:
		return fmt.Sprintf("the YAML is nested too deeply: more than %d levels", maxDepth)
	case c.pathBytes > maxPathBytes:
		return fmt.Sprintf("a key and the keys above it have more than %d bytes", maxPathBytes)
	case c.keys > maxKeys:
		return fmt.Sprintf("a map has more than %d keys", maxKeys)
	case s.documents > maxKeys:
		return fmt.Sprintf("the YAML has more than %d documents", maxKeys)
	case s.values > maxValues:
		return fmt.Sprintf("the YAML has more than %d values", maxValues)
	}
	return ""
}
