package ecmaregexp

import (
	"regexp"
	"strconv"
	"unicode"
	"unicode/utf16"
)

var (
	numberForm   = regexp.MustCompile(`^([1-9]\d*)`)
	propertyForm = regexp.MustCompile(`^\{([\w=]+)\}`)
	controlForm  = regexp.MustCompile(`^c([a-zA-Z])`)
	hexForm      = regexp.MustCompile(`^(?:x([[:xdigit:]]{2})|u([[:xdigit:]]{4})|u\{([[:xdigit:]]+)\})`)
	lowHalfForm  = regexp.MustCompile(`^\\u([dD][c-fC-F][[:xdigit:]]{2})`)

	classEscapes = map[rune]charSet{'d': digits, 'D': digits.complement(), 'w': word, 'W': word.complement(), 's': space, 'S': space.complement()}
	charEscapes  = map[rune]rune{'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}
)

// reference starts after a backslash. It returns nil if no backreference follows.
func (p *parser) reference() *node {
	n := &node{kind: nodeReference, ignoreCase: p.ignoreCase}
	if number := p.consumeForm(numberForm); number != nil {
		n.name = number[1]
	} else if !p.consume("k") {
		return nil
	} else if n.name = p.groupName(); n.name == "" {
		p.fail(`\k needs the name of a group, as in \k<name>`)
	}
	p.references = append(p.references, n)
	return n
}

// escape starts after a backslash. single reports an escape for one character, which can bound a range.
func (p *parser) escape() (_ charSet, single bool) {
	if p.rest == "" {
		p.fail("the pattern ends with a backslash")
	}
	if letter := p.consumeForm(controlForm); letter != nil {
		return only(rune(letter[1][0] % 32)), true
	}
	if hex := p.consumeForm(hexForm); hex != nil {
		return only(p.codePoint(hex[1]+hex[2]+hex[3], hex[2] != "")), true
	}
	switch c := p.next(); {
	case c == 'W' && p.ignoreCase:
		return p.fold(word).complement(), false
	case classEscapes[c] != nil:
		return classEscapes[c], false
	case c == 'p':
		return p.propertySet(), false
	case c == 'P':
		return p.propertySet().complement(), false
	case charEscapes[c] != 0:
		return only(charEscapes[c]), true
	case c == '0' && (p.rest == "" || !digits.has(rune(p.rest[0]))):
		return only(0), true
	case c != '_' && word.has(c):
		p.fail(`\%c does not start a valid escape of ECMA-262`, c)
		return nil, false
	default:
		return only(c), true
	}
}

// codePoint also reads the second half of a surrogate pair, if the escape has the form \uXXXX.
func (p *parser) codePoint(hex string, canPair bool) rune {
	c := hexValue(hex)
	if c > unicode.MaxRune {
		p.fail(`\u{%.40s} is not a code point`, hex)
		return 0
	}
	if canPair && c >= 0xd800 && c < 0xdc00 {
		if low := p.consumeForm(lowHalfForm); low != nil {
			return utf16.DecodeRune(c, hexValue(low[1]))
		}
	}
	return c
}

func hexValue(hex string) rune {
	n, _ := strconv.ParseInt(hex, 16, 32) // the maximum if it is out of range
	return rune(n)
}

func (p *parser) propertySet() charSet {
	name := p.consumeForm(propertyForm)
	if name == nil {
		p.fail(`\p needs the name of a property, as in \p{Letter}`)
		return nil
	}
	set, known := p.property(name[1])
	if !known {
		p.fail("ECMA-262 has no Unicode property %.40s", name[1])
	}
	return set
}
