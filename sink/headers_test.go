package sink

import (
	"testing"
	"time"
)

func TestFormatCreatedAtMatchesItsLayout(t *testing.T) {
	t.Parallel()
	for _, year := range []int{-1, 1, 1970, 2026, 12345} {
		for _, nanos := range []int{0, 999, 1000, 120_000_000, 1_020_999, 999_999_999} {
			at := time.Date(year, 12, 31, 23, 4, 5, nanos, time.FixedZone("", -7200))
			if got, want := formatCreatedAt(at), at.UTC().Format(createdAt); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
}
