package ecmaregexp

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// These limits bound the memory for one pattern. Its size is the number of its terms and character ranges.
const (
	maxNesting = 1000
	maxSize    = 500_000
)

var errTooLarge = fmt.Errorf("the pattern is too large: it has more than %d terms and character ranges", maxSize)

var (
	countForm = regexp.MustCompile(`^\{(\d+)(,?)(\d*)\}`)
	nameForm  = regexp.MustCompile(`^[\pL\p{Nl}$_][\pL\p{Nl}\p{Mn}\p{Mc}\p{Nd}\p{Pc}$\x{200c}\x{200d}]*$`)
	posixForm = regexp.MustCompile(`^\[:\^?[a-z]+:\]`)
)

// parser reads a pattern. After an error, rest is empty, so that all loops end.
type parser struct {
	tree
	modifiers
	rest     string
	err      error
	property func(name string) (charSet, bool)

	depth int
	// byName has the indexes of the groups, under their names and their numbers.
	byName map[string][]int
	// sawAnyClass reports [^], which in Go's syntax is the start of a class that excludes ].
	sawAnyClass bool
}

func parse(source string, property func(name string) (charSet, bool)) (*tree, error) {
	p := parser{rest: source, property: property, byName: map[string][]int{}}
	if p.root = p.alternatives(); p.rest != "" {
		p.fail("a ) has no opening parenthesis")
	}
	for _, reference := range p.references {
		if reference.targets = p.byName[reference.name]; reference.targets == nil {
			p.fail("a backreference names the group %.40s, which does not exist", reference.name)
		}
		p.grow(len(reference.targets))
	}
	return &p.tree, p.err
}

func (p *parser) fail(format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf(format, args...)
	}
	p.rest = ""
}

func (p *parser) grow(size int) {
	if p.size += size; p.size > maxSize {
		p.fail("%w", errTooLarge)
	}
}

func (p *parser) consume(prefix string) (found bool) {
	p.rest, found = strings.CutPrefix(p.rest, prefix)
	return found
}

// consumeForm returns the submatches of an anchored form, or nil.
func (p *parser) consumeForm(form *regexp.Regexp) []string {
	found := form.FindStringSubmatch(p.rest)
	if found != nil {
		p.rest = p.rest[len(found[0]):]
	}
	return found
}

func (p *parser) next() rune {
	c, size := utf8.DecodeRuneInString(p.rest)
	p.rest = p.rest[size:]
	return c
}

func (p *parser) alternatives() *node {
	n := &node{kind: nodeAlternatives}
	for more := true; more; more = p.consume("|") {
		sequence := &node{kind: nodeSequence}
		for p.grow(1); p.rest != "" && p.rest[0] != '|' && p.rest[0] != ')'; {
			sequence.children = append(sequence.children, p.term())
		}
		n.children = append(n.children, sequence)
	}
	if len(n.children) == 1 {
		return n.children[0]
	}
	return n
}

// term reads an assertion, or an atom with its quantifier.
func (p *parser) term() *node {
	if n := p.assertion(); n != nil {
		p.grow(1)
		return n
	}
	if p.quantifier() != nil {
		p.fail("a quantifier has nothing to repeat")
	}
	firstGroup := p.groups
	atom := p.atom()
	p.grow(1 + len(atom.set))
	repeat := p.quantifier()
	if repeat == nil {
		return atom
	}
	repeat.children, repeat.group, repeat.endGroup = []*node{atom}, firstGroup, p.groups
	return repeat
}

// assertion returns nil if none follows.
func (p *parser) assertion() *node {
	switch start := p.rest; {
	case p.consume("^"):
		return p.anchor(nodeStart)
	case p.consume("$"):
		return p.anchor(nodeEnd)
	case p.consume(`\b`), p.consume(`\B`):
		return p.boundary(start[1] == 'B')
	case p.consume("(?="), p.consume("(?!"):
		return &node{kind: nodeLook, negate: start[2] == '!', children: []*node{p.enclosed()}}
	case p.consume("(?<="), p.consume("(?<!"):
		return &node{kind: nodeLook, behind: true, negate: start[3] == '!', children: []*node{p.enclosed()}}
	}
	return nil
}

// quantifier returns nil if none follows.
func (p *parser) quantifier() *node {
	least, most := 0, unbounded
	switch {
	case p.consume("*"):
	case p.consume("+"):
		least = 1
	case p.consume("?"):
		most = 1
	default:
		found := p.consumeForm(countForm)
		if found == nil {
			return nil
		}
		if least = count(found[1]); found[2] == "" || found[3] != "" {
			most = count(cmp.Or(found[3], found[1]))
		}
		if least > most {
			p.fail("the counts in %.40s are out of order", found[0])
		}
	}
	return &node{kind: nodeRepeat, min: least, max: most, lazy: p.consume("?")}
}

func count(digits string) int {
	n, err := strconv.ParseInt(digits, 10, 32)
	if errors.Is(err, strconv.ErrRange) {
		return unbounded
	}
	return int(n)
}

func (p *parser) atom() *node {
	switch c := p.next(); c {
	case '.':
		if p.dotAll {
			return &node{set: anyChar}
		}
		return &node{set: dot}
	case '[':
		return &node{set: p.class()}
	case '(':
		return p.group()
	case '\\':
		if n := p.reference(); n != nil {
			return n
		}
		set, _ := p.escape()
		return &node{set: p.fold(set)}
	default:
		p.ambiguous = p.ambiguous || c == ']' && p.sawAnyClass
		return &node{set: p.fold(only(c))}
	}
}

// group starts after the opening parenthesis.
func (p *parser) group() *node {
	if form := p.consumeForm(modifierForm); form != nil {
		return p.modified(form)
	}
	n := &node{kind: nodeGroup, group: p.groups}
	p.groups++
	p.byName[strconv.Itoa(p.groups)] = []int{n.group}
	if p.consume("?") {
		start := p.rest
		if name := p.groupName(); name != "" {
			p.byName[name] = append(p.byName[name], n.group)
		} else {
			p.fail("ECMA-262 has no group that starts with (?%.2s", start)
		}
	}
	n.children = []*node{p.enclosed()}
	return n
}

// groupName reads <NAME>, which can have \u escapes. It returns "" if no valid name follows.
func (p *parser) groupName() string {
	if !p.consume("<") {
		return ""
	}
	var name []rune
	for p.rest != "" && p.rest[0] != '>' {
		if c := p.next(); c != '\\' || !strings.HasPrefix(p.rest, "u") {
			name = append(name, c)
		} else if escaped, single := p.escape(); single {
			name = append(name, escaped[0].first)
		}
	}
	if !p.consume(">") || !nameForm.MatchString(string(name)) {
		return ""
	}
	return string(name)
}

// enclosed reads the content of a group and its closing parenthesis.
func (p *parser) enclosed() *node {
	if p.depth++; p.depth > maxNesting {
		p.fail("groups are nested more than %d levels deep", maxNesting)
	}
	n := p.alternatives()
	if p.depth--; !p.consume(")") {
		p.fail("a ( is not closed")
	}
	return n
}

// class starts after the opening bracket.
func (p *parser) class() charSet {
	negate := p.consume("^")
	if strings.HasPrefix(p.rest, "]") {
		p.sawAnyClass, p.ambiguous = p.sawAnyClass || negate, p.ambiguous || !negate
	}
	var ranges []charRange
	for !p.consume("]") {
		if p.rest == "" {
			p.fail("a [ is not closed")
			break
		}
		member := p.classRange()
		p.grow(len(member))
		ranges = append(ranges, member...)
	}
	if negate {
		return p.fold(newCharSet(ranges)).complement()
	}
	return p.fold(newCharSet(ranges))
}

// classRange reads a member of a class. A hyphen next to an escape such as \w stands for itself.
func (p *parser) classRange() []charRange {
	if name := p.consumeForm(posixForm); name != nil { // as ordinary members, it would match something else
		p.fail("ECMA-262 has no class %.40s", name[0])
	}
	first, single := p.classAtom()
	if !single || strings.HasPrefix(p.rest, "-]") || !p.consume("-") {
		return first
	}
	last, single := p.classAtom()
	if !single {
		return append([]charRange{first[0], {'-', '-'}}, last...)
	}
	if p.rest != "" && first[0].first > last[0].first {
		p.fail("the range %c-%c is out of order", first[0].first, last[0].first)
	}
	return []charRange{{first[0].first, last[0].first}}
}

func (p *parser) classAtom() (_ charSet, single bool) {
	switch {
	case p.consume(`\b`):
		return only('\b'), true
	case p.consume(`\`):
		return p.escape()
	}
	return only(p.next()), true
}
