package ecmaregexp

import (
	"regexp"
	"strings"
	"testing"
)

func TestOutlineMatchesWhatThePatternDoes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		pattern, match, other string
		exact                 bool
	}{
		{`^\s$`, "\u00a0", "a", true},
		{`^(?!0)\d+$`, "10", "a", false},
		{`^(a\n)\1$`, "a\na\n", "b", false},
		{`^a{1200,1300}$`, strings.Repeat("a", 1250), "a", false},
	} {
		r, err := new(Compiler).Compile(c.pattern)
		if err != nil {
			t.Fatal(err)
		}
		source, exact := r.Outline()
		if outline := regexp.MustCompile(source); exact != c.exact || !outline.MatchString(c.match) || outline.MatchString(c.other) {
			t.Errorf("%s: got %s, exact = %t", c.pattern, source, exact)
		}
	}
}
