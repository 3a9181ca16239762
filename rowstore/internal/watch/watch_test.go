package watch

import (
	"testing"
	"time"
)

func TestPollerSignalsOnlyPossibleWork(t *testing.T) {
	t.Parallel()
	p := poller{idle: time.Second}
	for _, step := range []struct {
		name string
		seen summary
		want bool
	}{
		{"the first poll", summary{}, true},
		{"nothing happens", summary{}, false},
		{"a new row", summary{lastID: 5, pending: 1, checksum: 5}, true},
		{"a late commit replaces it", summary{lastID: 5, pending: 1, checksum: 4}, true},
		{"the last pending row is settled", summary{lastID: 5}, false},
		{"a delayed row", summary{lastID: 6}, true},
		{"an operator's change", summary{lastID: 6, changes: 1}, true},
	} {
		if got := p.observe(time.Time{}, step.seen, 0, nil); got != step.want {
			t.Errorf("%s: signaled %t, want %t", step.name, got, step.want)
		}
	}
}
