package route_test

import (
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/route"
)

func TestTypesOfAMatch(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		"":                                  {"*"},
		"!type:Debug aggregate_type:order":  {"*"},
		`key:1 type:"Placed",order.*,"a*b"`: {"Placed", "order.*", `"a*b"`},
		`type:"","a \"b\""*,it's`:           {`""`, `"a \"b\""*`, `"it's"`},
	} {
		match, err := route.ParseMatch(text)
		if got := match.Types(); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s has the types %q, want %q: %v", text, got, want, err)
		}
	}
}
