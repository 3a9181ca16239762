package cli

import (
	"strings"
	"testing"
)

func TestRoute(t *testing.T) {
	t.Parallel()
	var got strings.Builder
	for _, args := range [][]string{
		{"--aggregate-type", "order", "--aggregate-id", "42", "--type", "Paid"},
		{"--aggregate-type", "order", "--type", "Lost", "--header", "tenant=acme", "-o", "json"},
		{"--type", "Unheard"}, {}, {"18", "--type", "OrderPlaced"}, {"18"}, {"7"},
	} {
		got.WriteString(call(t, &fakeStore{}, append([]string{"route", "test", "-c", "testdata/routes.yaml"}, args...)...))
	}
	golden(t, "route", got.String())
}
