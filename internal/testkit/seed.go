package testkit

import (
	"cmp"
	"os"
	"strconv"
	"testing"
)

const envJitterSeed = "OUTRIDER_TEST_JITTER_SEED"

// JitterSeed returns the seed for a relay's jitter, and logs it if the test fails. It is 1 unless
// OUTRIDER_TEST_JITTER_SEED is set. It does not fix the order in which goroutines run.
func JitterSeed(t testing.TB) uint64 {
	t.Helper()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv(envJitterSeed), "1"), 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", envJitterSeed, err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the jitter came from %s=%d", envJitterSeed, seed)
		}
	})
	return seed
}
