package state

import (
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

func TestPackedKeys(t *testing.T) {
	t.Parallel()
	want := []mapping.SortKey{"a", "ab", "ab", "", "\x00\xff", "\x00\xff\x00"}
	ids, err := unpackKeys(packKeys(want))
	if err != nil || !slices.Equal(ids, want) {
		t.Errorf("%q became %q, %v", want, ids, err)
	}
	for _, bad := range []string{"\x80", "\x05\x01a", "\x00\x05a"} {
		if ids, err := unpackKeys([]byte(bad)); err == nil {
			t.Errorf("%q is read as %q", bad, ids)
		}
	}
}
