package testkit

import (
	"hash/crc32"
	"slices"
	"strings"
	"testing"
)

// Sample skips all but about one in n cases of a suite in the short form. The case's name decides, and a case
// whose name contains one of always is kept. covered names the variant that runs every case.
func Sample(t testing.TB, n uint32, covered string, always ...string) {
	t.Helper()
	kept := slices.ContainsFunc(always, func(part string) bool { return strings.Contains(t.Name(), part) })
	if !kept && crc32.ChecksumIEEE([]byte(t.Name()))%n != 0 {
		FullOnly(t, covered)
	}
}
