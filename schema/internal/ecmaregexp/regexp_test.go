package ecmaregexp

import (
	"errors"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

const ample = 1 << 30

func compile(t *testing.T, source string) *Regexp {
	t.Helper()
	r, err := new(Compiler).Compile(source)
	if err != nil || Check(source) != nil {
		t.Fatalf("%s: Compile returns %v, and Check %v", source, err, Check(source))
	}
	return r
}

type example struct{ pattern, match, mismatch string }

func checkExamples(t *testing.T, backtracks bool, examples []example) {
	t.Helper()
	for _, e := range examples {
		r := compile(t, e.pattern)
		if (r.program != nil) != backtracks || r.String() != e.pattern {
			t.Errorf("%s: compiled as %s, and backtracks: %t", e.pattern, r, r.program != nil)
		}
		for text, want := range map[string]bool{e.match: true, e.mismatch: false} {
			if got, remaining := r.Match(text, ample); got != want || remaining < 0 {
				t.Errorf("%s on %.40q: got %t with %d steps left, want %t", e.pattern, text, got, remaining, want)
			}
		}
	}
}

func TestLinearPatterns(t *testing.T) {
	t.Parallel()
	checkExamples(t, false, []example{
		{`^\s+$`, "\v\u00a0\ufeff\u2003\u2029", "\u0085"},
		{`^[^\S\n]$`, "\u3000", "\n"},
		{`^\d\w$`, "1_", "١é"},
		{`^.$`, "😀", "\r"},
		{`^a$`, "a", "a\n"},
		{`\bé`, "aé", " é"},
		{`^\cJ\cj[\b]\0\x41$`, "\n\n\b\x00A", "cJ"},
		{`^\u00e9\u{1F600}[\uD83D\uDE00-\uD83D\uDE02]$`, "é😀😁", "é😀😃"},
		{`^(?:\uD83D|a)$`, "a", "\ufffd"},
		{`^\p{Letter}\P{L}\p{sc=Grek}\p{Extended_Pictographic}\p{Line_Separator}$`, "é1α😀\u2028", "é1a😀\u2028"},
		{`^(?<$year>\d{4})[^]$`, "2026\n", "2026"},
		{`^(?:a[]|b)$`, "b", "a"},
		{`^\-\_\ [\w-.]{a}]\s$`, "-_ -{a}]\u00a0", "-_ ,{a}] "},
	})
}

func TestGoSyntaxKeepsItsMeaning(t *testing.T) {
	t.Parallel()
	checkExamples(t, false, []example{
		{`(?i)^abc$`, "ABC", "abd"},
		{`^(?s:.)(?P<name>a)$`, "\na", "a"},
		{`\Aa\z`, "a", "Aaz"},
		{`^[[:alpha:]]+$`, "xyz", "a]"},
		{`^[]a]$`, "]", "a]"},
		{`^[^]a]$`, "b", "ba]"},
		{`^[^][]$`, "b", "["},
		{`^\pL\p{Greek}\x{41}\101\Q.\E$`, "aαAA.", "aαAAx"},
	})
}

func TestBacktrackingPatterns(t *testing.T) {
	t.Parallel()
	checkExamples(t, true, []example{
		{`^(?!^[-+.]*$)[+-]?0*\d*\.?\d*$`, "-12.50", "-."},
		{`^(?=.*\d)(?=.*[A-Z]).{4,}$`, "éé1A", "éé1a"},
		{`(?<=\$\d*)5(?<!15)`, "$125", "$115"},
		{`^(["'])é*?\1$`, `"éé"`, `"éé'`},
		{`^\k<q>(?<q>a|b)\k<q>$`, "bb", "ab"},
		{`^(?:(?<n>a)|(?<n>b))\k<n>$`, "bb", "ba"},
		{`^(?:(a)|b)*\1$`, "ab", "aba"},      // each iteration resets its captures
		{`^(?=(a+))a*b\1$`, "aabaa", "aaba"}, // a lookahead is atomic
		{`^(?!(a)b)a\1c$`, "ac", "aac"},
		{`(?<=^\1(é+))x`, "ééx", "éééx"}, // a lookbehind matches backward
		{`^(?:a*)*(?=b)`, "aab", "aac"},
		{`^.{1001,2000}$`, strings.Repeat("é", 2000), strings.Repeat("é", 2001)},
		{`^(?:(?:ab){40}){40}$`, strings.Repeat("ab", 1600), strings.Repeat("ab", 1599)},
		{`^a{1,999999999}$`, "aa", "a{1,999999999}"},
	})
}

func TestModifiers(t *testing.T) {
	t.Parallel()
	checkExamples(t, false, []example{
		{`^(?i:eur)\s\d+$`, "EuR\u00a012", "eur12"},
		{`^(?i:a(?-i:b)c)d$`, "AbCd", "ABCd"},
		{`^(?i:a)b$`, "Ab", "AB"},
		{`^(?i:[^k])$`, "a", "\u212a"},
		{`^(?i:\W)$`, "-", "s"},
		{`^(?i:\p{Lu}[à-ä])$`, "aÄ", "1Ä"},
		{`^(?s:.).$`, "\u2028a", "a\n"},
		{`^(?is-m:a.$)`, "A\n", "A\n\n"},
	})
	checkExamples(t, true, []example{
		{`^(?!x)(?i:eur)$`, "EUR", "xEUR"},
		{`(?m:^b$)`, "a\rb\u2029c", "ab\n"},
		{`(?i:\bx\B)`, "-X\u017f", "\u017fxa"},
		{`^(k+)(?i:\1)$`, "kk\u212aK", "kkK"},
		{`(?<=(?i:\1)(é))$`, "Éé", "eé"},
		{`^(?<\u0061\u{62}>.)\k<ab>$`, "xx", "xy"},
	})
}

func TestPatternsShareALimit(t *testing.T) {
	t.Parallel()
	var c Compiler
	const large = `a{1000}b{1000}`
	first, _ := c.Compile(large)
	for i := range maxTotalSize / 2000 {
		if again, err := c.Compile(large); again != first || err != nil {
			t.Fatalf("an equal pattern is compiled again: %v", err)
		}
		if _, err := c.Compile(large + strconv.Itoa(i)); errors.Is(err, errTotalSize) {
			return
		}
	}
	t.Error("different patterns are not limited")
}

func TestSyntaxErrors(t *testing.T) {
	t.Parallel()
	for source, want := range map[string]string{
		`(a`: "( is not closed", `a)`: "no opening", `[a-`: "[ is not closed", `[b-a]`: "out of order", `a{2,1}`: "out of order",
		`+`: "nothing to repeat", `a**`: "nothing to repeat", `(?=a)*`: "nothing to repeat", `\`: "ends with", `(a)\2`: "group 2", `\k<x>`: "group x",
		`\k`: "needs the name", `\p{Nothing}`: "property Nothing", `\p`: "needs the name", `\u{110000}`: "not a code point", `\u12`: `\u does not`,
		`(?i)(?=a)`: "starts with (?i)", `(?=a)\z`: `\z does not`, `(?=a)[[:alpha:]]`: "[:alpha:]",
		`(?=a)(?ii:a)`: "at most once", `(?i-i:a)(?=a)`: "at most once", `(?-:a)`: "at least one", `(?<\u0030>a)(?=a)`: "starts with (?<",
		strings.Repeat("(?=", 1001): "nested", "(?=a)" + strings.Repeat(`\s`, maxSize/10): "too large",
	} {
		if _, err := new(Compiler).Compile(source); err == nil || !strings.Contains(err.Error(), want) || Check(source) == nil {
			t.Errorf("%.40s: got %v, want %q", source, err, want)
		}
	}
}

func TestMatchIsLimited(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		pattern, text string
		steps         int
	}{
		{`^(?=a)(a+)+$`, strings.Repeat("a", 60) + "!", 100_000},
		{`^(?!(a|a)+$)`, strings.Repeat("a", 60) + "!", 100_000},
		{`(?=a*b)`, strings.Repeat("a", 10_000), 100_000},
		{`\S{1,1000}@`, strings.Repeat("a", 10_000), 100_000},
		{`(?:){2000000000}`, "", ample}, // fills the stack
	} {
		if _, remaining := compile(t, c.pattern).Match(c.text, c.steps); remaining >= 0 {
			t.Errorf("%s ended with %d steps left", c.pattern, remaining)
		}
	}
}

func randomPattern(random *rand.Rand, depth int) string {
	pick := func(choices string) string {
		fields := strings.Split(choices, " ")
		return fields[random.IntN(len(fields))]
	}
	if depth == 0 {
		return pick(`a b é . [^a] \w \b \B ^ $ a* é+ b? .{2} `)
	}
	a, b := randomPattern(random, depth-1), randomPattern(random, random.IntN(depth))
	return "(" + a + pick("|  ") + b + ")" + pick("   * + ? *? +? {2} {1,2} {0,2}?")
}

func TestMatchersAgreeWithPackageRegexp(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		source := randomPattern(random, 3)
		reference, linear, backtracking := regexp.MustCompile(source), compile(t, source), compile(t, source+"(?=)")
		for _, text := range []string{"", "a", "ab", "éab", "b aé", "aabb", "ééa"} {
			first, _ := linear.Match(text, ample)
			second, _ := backtracking.Match(text, ample)
			if want := reference.MatchString(text); first != want || second != want {
				t.Fatalf("%s on %q: got %t, and %t by backtracking; want %t", source, text, first, second, want)
			}
		}
	}
}

// FuzzPattern compares the two matchers.
func FuzzPattern(f *testing.F) {
	letters := strings.Repeat("a", 10_000)
	for _, source := range []string{
		`^[\p{L}\p{N} .'-]{1,255}$`, `\S{1,1000}@`, `(?i:\bk[^s]\W)|(?ms:^.$)`, `(?i)\pL{900}`, `(?<n>a|aa)+\k<n>b`,
		testkit.Fill(`a{1000}`, 6900), testkit.Fill(`a{1000}`, 7100), testkit.Fill(`(?i:\S)`, 2000), testkit.Fill(`\pL`, 1<<20),
		testkit.Fill(`(`, 1<<20), testkit.Fill(`(?<a>)\k<a>`, 1<<16), testkit.Fill(`a§|`, 1<<16),
	} {
		f.Add(source, letters)
	}
	f.Fuzz(func(t *testing.T, source, text string) {
		testkit.LimitCost(t)
		r, err := new(Compiler).Compile(source)
		if err != nil {
			return
		}
		const steps = 1 << 20
		matched, remaining := r.Match(text, steps)
		if tree, err := parse(source, property); err == nil && !tree.ambiguous && remaining >= 0 {
			if want, remaining := assemble(tree).search(text, steps); remaining >= 0 && matched != want {
				t.Errorf("%.100s on %.100q: got %t, and %t by backtracking", source, text, matched, want)
			}
		}
	})
}
