package myorder

import (
	"strings"
	"testing"
)

// An operator may end the connections that the warning names, so one observation is not enough.
func TestBarrierNamesOnlyConnectionsSeenRunningTwice(t *testing.T) {
	t.Parallel()
	var b barrier
	b.update(10, map[int64]bool{71: true, 72: true})
	if got := b.explain(); strings.Contains(got, "connections") {
		t.Errorf("after one observation: %s", got)
	}
	b.update(20, map[int64]bool{72: true, 73: true})
	if got := b.explain(); !strings.Contains(got, "connections 72 (") {
		t.Errorf("after two observations of connection 72: %s", got)
	}
	b.update(30, map[int64]bool{74: true})
	if got := b.explain(); strings.Contains(got, "connections") {
		t.Errorf("after connection 72 became idle: %s", got)
	}
}
