package delivery

import (
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

func queue(b bursts, key string, rows ...mapping.SortKey) {
	b.start(key)
	for _, row := range rows {
		b.add(key, row, false)
	}
}

func expectKeys(t *testing.T, what string, got []mapping.SortKey, want ...mapping.SortKey) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func TestBurstsKeepRowsInOrder(t *testing.T) {
	t.Parallel()
	b := bursts{}
	if b.add("a", "a9", false) != nil || b.hasRows() {
		t.Error("a key without a burst has queued a row")
	}
	queue(b, "a", "a2", "a4", "a3")
	expectKeys(t, "after a late commit", b["a"].rows, "a2", "a3", "a4")
	b.add("a", "a1", true)
	expectKeys(t, "in the query's order", b["a"].rows, "a2", "a3", "a4", "a1")
}

func TestBurstsServeTheKeyThatHasWaitedLongest(t *testing.T) {
	t.Parallel()
	b := bursts{}
	queue(b, "a", "a1", "a2", "a3", "a4")
	queue(b, "b", "b1")
	queue(b, "c", "c1", "c2", "c3")
	queue(b, "d")
	b.pop("a", 7)
	ready := func(key string) bool { return key != "b" }
	rows, keyOf := b.next(2, 10, ready)
	if expectKeys(t, "a share of each ready key", rows, "c1", "c2", "a2", "a3"); keyOf["a3"] != "a" || len(keyOf) != len(rows) {
		t.Errorf("the keys of the rows are %v", keyOf)
	}
	rows, _ = b.next(2, 1, ready)
	expectKeys(t, "beyond the limit", rows, "c1", "c2")
}
