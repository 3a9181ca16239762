package sqldb

import (
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestFragmentSurvivesBind(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind       outrider.Dialect
		text, want string
	}{
		{outrider.Postgres, `meta ? 'a' or meta ?| '{b,c}' or x like '$1%'`, `(meta ? 'a' or meta ?| '{b,c}' or x like '$1%')`},
		{outrider.Postgres, "a -- it's (\n+ b; -- end", "(a  \n+ b)"},
		{outrider.Postgres, `a /* /* ' */ ; */ || E'\';' || '\'`, `(a   || E'\';' || '\')`},
		{outrider.Postgres, `a$1 || $q$it's \ $1 {?}$q$`, `(a$1 ||  E'it''s \\ $1 {?}')`},
		{outrider.Postgres, `a #>> array['x', 'y']`, `(a #>> array['x', 'y'])`},
		{outrider.MySQL, "concat(`a\\`, 'it\\'s ?', \";\") # end", "(concat(`a\\`, 'it\\'s ?', \";\"))"},
		{outrider.MySQL, "a--1 --", "(a--1)"},
		{outrider.SQLite, `[a;'] ->> '$.x' /* ) */`, `([a;'] ->> '$.x')`},
	} {
		f, err := ParseFragment(c.kind, c.text)
		got := New(nil, c.kind, Options{Prefix: "p_"}).Bind(`? ` + f.SQL + ` {t} ?`)
		if want := Placeholder(c.kind, 1) + ` ` + c.want + ` p_t ` + Placeholder(c.kind, 2); err != nil || got != want {
			t.Errorf("%s: got %s, %v; want %s", c.text, got, err, want)
		}
	}
}

func TestFragmentRefusals(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind       outrider.Dialect
		text, want string
	}{
		{outrider.Postgres, `a; select 1`, "several statements"},
		{outrider.Postgres, `a) or (b`, "unmatched"},
		{outrider.Postgres, `f(a`, "unclosed"},
		{outrider.Postgres, `'a`, "unclosed"},
		{outrider.Postgres, `E'a\'`, "unclosed"},
		{outrider.Postgres, `$$a`, "unclosed"},
		{outrider.Postgres, `a /* /* */`, "unclosed"},
		{outrider.Postgres, `a = $1`, "parameter $1"},
		{outrider.Postgres, `a, b`, "list"},
		{outrider.Postgres, ` ; -- a`, "empty"},
		{outrider.Postgres, "a\x00", "NUL"},
		{outrider.MySQL, `a = ?`, "parameter ?"},
		{outrider.MySQL, `a /*!80000 + 1 */`, "executable comment"},
		{outrider.MySQL, `'a\'`, "unclosed"},
		{outrider.SQLite, `a = :status`, "parameter :status"},
	} {
		if _, err := ParseFragment(c.kind, c.text); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want an error with %q", c.text, err, c.want)
		}
	}
}

func TestFragmentNames(t *testing.T) {
	t.Parallel()
	f, err := ParseFragment(outrider.Postgres, `lower("A""b") || Content::text || 'status' || t.id || (meta).x -- key`)
	if want := []Name{{`A"b`, true, ""}, {"Content", false, ""}, {"id", false, "t"}, {"meta", false, ""}, {"x", false, ""}}; err != nil || !slices.Equal(f.Names, want) {
		t.Errorf("got %v, %v; want %v", f.Names, err, want)
	}
}

func FuzzFragment(f *testing.F) {
	const size = 16 << 10
	f.Add(`status = 'a''b' /* c */ and "t".x::text between $a$ ? $a$ and [y] -- z`)
	for _, unit := range []string{"(", "[", "/*", "a and ", "$a", `e'\`} {
		f.Add(testkit.Fill(unit, size))
	}
	f.Add(testkit.Fill(" ", size/2) + testkit.Fill("a ", size/2))
	f.Fuzz(func(t *testing.T, text string) {
		testkit.LimitCost(t)
		for _, kind := range []outrider.Dialect{outrider.Postgres, outrider.MySQL, outrider.SQLite} {
			if _, err := ParseFragment(kind, text); err == nil && len(strings.Join(Conjuncts(kind, text), "and")) > len(text) {
				t.Errorf("%s: the conjuncts of %.100q overlap", kind, text)
			}
		}
	})
}
