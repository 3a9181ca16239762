package testkit

import (
	"slices"
	"testing"
)

func TestVariants(t *testing.T) {
	all := []string{"postgres", "mysql", "sqlite"}
	t.Setenv("OUTRIDER_TEST_FULL", "1")
	if got := Variants(t, all...); !slices.Equal(got, all) {
		t.Errorf("the full form has %v", got)
	}
	t.Setenv("OUTRIDER_TEST_FULL", "")
	chosen := map[string]bool{}
	for range 20 {
		t.Run("short", func(t *testing.T) { // each subtest gets a number
			got := Variants(t, all...)
			if again := Variants(t, all...); len(got) != 1 || !slices.Equal(got, again) {
				t.Fatalf("the short form has %v, and then %v", got, again)
			}
			chosen[got[0]] = true
		})
	}
	if len(chosen) != len(all) {
		t.Errorf("the tests together cover only %v", chosen)
	}
}
