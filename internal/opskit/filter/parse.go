package filter

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Limits of one filter.
const (
	MaxBytes  = 64 << 10
	MaxTerms  = 64
	MaxValues = 1000 // per term
)

// Hint is the advice to show with a SyntaxError.
const Hint = `example: state:failed type:Order* error:"timed out" since:2h; see docs/reference/filters.md`

var fields = []string{
	"state", "type", "key", "aggregate", "aggregate_type", "aggregate_id", "destination", "destination_row", "group", "batch",
	"class", "error", "cause", "delivery", "relay", "id", "row", "origin", "since", "until", "created", "failed",
}

// aliases are column names that are accepted as fields.
var aliases = map[string]string{"status": "state", "event_type": "type", "event_key": "key", "event_id": "id", "created_at": "created", "unique_key": "aggregate_id"}

// SyntaxError describes a malformed filter.
type SyntaxError struct {
	// Position counts characters from 1.
	Position        int
	Expected, Found string
}

func (e *SyntaxError) Error() string {
	return fmt.Sprintf("invalid filter at position %d: expected %s, found %s", e.Position, e.Expected, e.Found)
}

// Parse compiles a filter. The error is a *SyntaxError.
func Parse(text string) (Filter, error) {
	if len(text) > MaxBytes {
		return Filter{}, &SyntaxError{1, fmt.Sprintf("at most %d bytes", MaxBytes), strconv.Itoa(len(text))}
	}
	p := parser{in: strings.TrimPrefix(text, "\ufeff")}
	var f Filter
	for p.skipSpace(); p.rest() != ""; p.skipSpace() {
		if len(f.terms) == MaxTerms {
			return Filter{}, p.expected(p.at, fmt.Sprintf("at most %d terms", MaxTerms))
		}
		if len(f.terms) > 0 && p.accept("and ") {
			p.skipSpace()
		}
		t, err := p.term()
		if err != nil {
			return Filter{}, err
		}
		f.terms = append(f.terms, t)
	}
	return f, nil
}

// nextTerm matches white space that is followed by a term, by AND or by nothing.
var nextTerm = regexp.MustCompile(`(?i)^\s+(?:$|and\s|[!-]?(?:header\.|[a-z_]+:))`)

type parser struct {
	in string
	at int
}

func (p *parser) rest() string { return p.in[p.at:] }

func (p *parser) skipSpace() { p.at = len(p.in) - len(strings.TrimLeftFunc(p.rest(), unicode.IsSpace)) }

// accept consumes s, in any case, if it is next.
func (p *parser) accept(s string) bool {
	if len(p.rest()) < len(s) || !strings.EqualFold(p.rest()[:len(s)], s) {
		return false
	}
	p.at += len(s)
	return true
}

// before reports whether the end, white space or the delimiter is next.
func (p *parser) before(delimiter rune) bool {
	r, size := utf8.DecodeRuneInString(p.rest())
	return size == 0 || r == delimiter || unicode.IsSpace(r)
}

func (p *parser) expected(at int, what string) error {
	found := "the end of the filter"
	if at < len(p.in) {
		found = fmt.Sprintf("%.30q", p.in[at:])
	}
	return &SyntaxError{utf8.RuneCountInString(p.in[:at]) + 1, what, found}
}

func (p *parser) term() (term, error) {
	t := term{negated: p.accept("!") || p.accept("-")}
	if err := p.field(&t); err != nil {
		return t, err
	}
	if !p.accept(":") {
		return t, p.expected(p.at, `":" after the field name`)
	}
	// People write "key: 42". If a term follows instead, the value is missing, for example because a shell variable was empty.
	if !nextTerm.MatchString(p.rest()) {
		p.skipSpace()
	}
	for more := true; more; more = p.accept(",") {
		if len(t.values) == MaxValues {
			return t, p.expected(p.at, fmt.Sprintf("at most %d values in a term", MaxValues))
		}
		v, err := p.value(t.field)
		if err != nil {
			return t, err
		}
		t.values = append(t.values, v)
	}
	return t, nil
}

func (p *parser) field(t *term) error {
	start := p.at
	if p.accept("header.") {
		start = p.at
		name, err := p.split("*", ':')
		if err != nil {
			return err
		}
		if len(name) > 1 || name[0] == "" {
			return p.expected(start, "a header name without wildcards")
		}
		t.field, t.header = "header", name[0]
		return nil
	}
	p.at = len(p.in) - len(strings.TrimLeftFunc(p.rest(), func(r rune) bool { return unicode.IsLetter(r) || r == '_' }))
	t.field = strings.ToLower(p.in[start:p.at])
	if name, ok := aliases[t.field]; ok {
		t.field = name
	}
	if !slices.Contains(fields, t.field) {
		return p.expected(start, "a field ("+strings.Join(fields, ", ")+" or header.NAME)")
	}
	return nil
}

func (p *parser) value(field string) (value, error) {
	start, syntax := p.at, syntaxOf(field)
	if p.before(',') {
		return value{}, p.expected(start, syntax.expected)
	}
	if syntax.separator == ".." && (p.accept("<") || p.accept(">")) {
		return value{}, p.expected(start, syntax.expected)
	}
	parts, err := p.split(syntax.separator, ',')
	for err == nil && slices.Contains(timeFields, field) && restOfTime.MatchString(p.rest()) {
		var more []string
		p.skipSpace()
		if more, err = p.split(syntax.separator, ','); err == nil {
			parts[len(parts)-1] += " " + more[0]
			parts = append(parts, more[1:]...)
		}
	}
	if err != nil {
		return value{}, err
	}
	v, ok := syntax.convert(parts)
	if !ok {
		return value{}, p.expected(start, syntax.expected)
	}
	return v, nil
}

// split reads up to white space or the delimiter. It removes quotes, and splits
// the text at each separator that is not quoted.
func (p *parser) split(separator string, delimiter rune) ([]string, error) {
	var parts []string
	var part []byte
	for !p.before(delimiter) {
		switch c := p.in[p.at]; {
		case p.accept(separator):
			parts, part = append(parts, string(part)), part[:0]
		case c == '"' || c == '\'' && len(part) == 0:
			s, err := p.quoted(c)
			if err != nil {
				return nil, err
			}
			part = append(part, s...)
		default:
			part = append(part, c)
			p.at++
		}
	}
	return append(parts, string(part)), nil
}

// quoted reads a quoted string with the escape sequences of Go.
func (p *parser) quoted(quote byte) ([]byte, error) {
	var out []byte
	for p.at++; !p.accept(string(quote)); {
		if p.rest() == "" {
			return nil, p.expected(p.at, "a closing "+string(quote))
		}
		r, multibyte, rest, err := strconv.UnquoteChar(p.rest(), quote)
		if err != nil {
			return nil, p.expected(p.at, `an escape sequence such as \\, \" or \n`)
		}
		if multibyte {
			out = utf8.AppendRune(out, r)
		} else {
			out = append(out, byte(r))
		}
		p.at = len(p.in) - len(rest)
	}
	return out, nil
}
