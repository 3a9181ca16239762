package ecmaregexp

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/dlclark/regexp2/v2/syntax"
)

// charSet has sorted ranges of code points that do not touch. Sets are shared, and never modified.
type charSet []charRange

type charRange struct{ first, last rune }

var (
	digits = charSet{{'0', '9'}}
	word   = charSet{{'0', '9'}, {'A', 'Z'}, {'_', '_'}, {'a', 'z'}}
	space  = charSet{{'\t', '\r'}, {' ', ' '}, {0xa0, 0xa0}, {0x1680, 0x1680}, {0x2000, 0x200a}, {0x2028, 0x2029},
		{0x202f, 0x202f}, {0x205f, 0x205f}, {0x3000, 0x3000}, {0xfeff, 0xfeff}}
	dot        = charSet{{'\n', '\n'}, {'\r', '\r'}, {0x2028, 0x2029}}.complement()
	anyChar    = charSet{}.complement()
	surrogates = charRange{0xd800, 0xdfff}
)

func only(c rune) charSet { return charSet{{c, c}} }

// newCharSet sorts and merges ranges in place.
func newCharSet(ranges []charRange) charSet {
	slices.SortFunc(ranges, func(a, b charRange) int { return cmp.Compare(a.first, b.first) })
	set := ranges[:0]
	for _, r := range ranges {
		if n := len(set) - 1; n >= 0 && r.first <= set[n].last+1 {
			set[n].last = max(set[n].last, r.last)
		} else {
			set = append(set, r)
		}
	}
	return set
}

func (s charSet) complement() (others charSet) {
	next := rune(0)
	for _, r := range s {
		if r.first > next {
			others = append(others, charRange{next, r.first - 1})
		}
		next = r.last + 1
	}
	if next <= unicode.MaxRune {
		others = append(others, charRange{next, unicode.MaxRune})
	}
	return others
}

func (s charSet) has(c rune) bool {
	for len(s) > 0 {
		switch middle := len(s) / 2; {
		case c < s[middle].first:
			s = s[:middle]
		case c > s[middle].last:
			s = s[middle+1:]
		default:
			return true
		}
	}
	return false
}

// translate omits surrogates, which UTF-8 text cannot contain, and package regexp can confuse with U+FFFD.
func (s charSet) translate(b *strings.Builder) {
	s = newCharSet(append(s.complement(), surrogates)).complement()
	if len(s) == 0 {
		b.WriteString(`[^\x00-\x{10ffff}]`)
		return
	}
	b.WriteByte('[')
	for _, r := range s {
		fmt.Fprintf(b, `\x{%x}-\x{%x}`, r.first, r.last)
	}
	b.WriteByte(']')
}

// properties caches a charSet for each valid name.
var properties sync.Map

// property returns the set that \p{name} denotes.
func property(name string) (set charSet, known bool) {
	cached, _ := properties.Load(name)
	if set, ok := cached.(charSet); ok {
		return set, true
	}
	has := propertyTest(name)
	if has == nil {
		return nil, false
	}
	for c := rune(0); c <= unicode.MaxRune; c++ {
		switch n := len(set) - 1; {
		case !has(c):
		case n >= 0 && set[n].last == c-1:
			set[n].last = c
		default:
			set = append(set, charRange{c, c})
		}
	}
	properties.Store(name, set)
	return set, true
}

// checkProperty is like property, but returns an empty set.
func checkProperty(name string) (_ charSet, known bool) { return nil, propertyTest(name) != nil }

// propertyTest returns nil for an unknown name. Package unicode lacks the aliases of
// scripts, and properties such as Emoji and Alphabetic.
func propertyTest(name string) func(rune) bool {
	parsed, err := syntax.Parse(`\p{`+name+`}`, syntax.ParseOptions{RegexOptions: syntax.ECMAScript | syntax.Unicode})
	if err != nil {
		return nil
	}
	n := parsed.Root.Children[0]
	if n.Set != nil {
		return n.Set.Contains
	}
	return func(c rune) bool { return n.T == syntax.NtOne && c == n.Ch }
}
