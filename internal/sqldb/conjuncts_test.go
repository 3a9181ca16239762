package sqldb

import (
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestConjuncts(t *testing.T) {
	t.Parallel()
	for _, want := range [][]string{
		{`a = 'x and y'`, `(b or c and d)`},
		{`a between 1 and 2`, `case when b and c then d end`, `brand`},
		{`a and b or c`},
	} {
		if got := Conjuncts(outrider.Postgres, strings.Join(want, " AND ")); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
