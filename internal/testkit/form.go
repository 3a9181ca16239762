// Package testkit selects the short or the full form of the tests, and provides the program that they run.
// Its subdirectories provide databases, mocks and faults.
package testkit

import (
	"hash/crc32"
	"os"
	"testing"
)

// Full reports whether every check runs on every variant, as in make test-full.
func Full() bool { return os.Getenv("OUTRIDER_TEST_FULL") != "" }

// Form returns the value for the current form, such as a size or a list of variants.
func Form[T any](short, full T) T {
	if Full() {
		return full
	}
	return short
}

// Variants returns all variants in the full form, and otherwise one. The test's name selects it,
// so the choice is the same in each run, and the tests of a package together cover the variants.
// Use it only if the test makes the same checks on each variant.
func Variants[T any](t testing.TB, all ...T) []T {
	t.Helper()
	i := crc32.ChecksumIEEE([]byte(t.Name())) % uint32(len(all))
	return Form([]T{all[i]}, all)
}

// FullOnly skips a variant in the short form. covered names the test that makes the same check there.
func FullOnly(t testing.TB, covered string) {
	t.Helper()
	if !Full() {
		t.Skipf("set OUTRIDER_TEST_FULL=1 for this variant of %s", covered)
	}
}
