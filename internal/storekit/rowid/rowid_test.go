package rowid

import (
	"encoding/hex"
	"math"
	"strings"
	"testing"
)

func TestDerivedIDsAreReversible(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, number := range []int64{0, 1, 1<<59 - 1, 12345678901234567} {
		for _, row := range []int64{1, 2, 1 << 32, 1<<61 + 3, 1<<62 - 1, 1 << 62, math.MaxInt64} {
			id := Derive(number, row)
			if seen[id] || len(id) != 36 || id[14] != '8' || !strings.ContainsRune("89ab", rune(id[19])) {
				t.Errorf("row %d of %d: %s", row, number, id)
			}
			seen[id] = true
			var u [16]byte
			if _, err := hex.Decode(u[:], []byte(strings.ReplaceAll(id, "-", ""))); err != nil {
				t.Fatal(err)
			}
			if got := OfDerived(number, u); got != row {
				t.Errorf("%s leads to row %d, want %d", id, got, row)
			}
			if got := OfDerived(number+1, u); got != 0 {
				t.Errorf("%s leads to row %d of another outbox", id, got)
			}
		}
	}
}
