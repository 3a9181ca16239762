package rowstore

import (
	"testing"
	"time"
)

func TestPollerSignalsOnlyPossibleWork(t *testing.T) {
	p := poller{cfg: &Config{IdlePoll: time.Second}}
	for _, step := range []struct {
		name string
		seen sight
		want bool
	}{
		{"the first poll", sight{}, true},
		{"nothing happens", sight{}, false},
		{"a new row", sight{last: 5, some: 1, sum: 5}, true},
		{"a late commit replaces it", sight{last: 5, some: 1, sum: 4}, true},
		{"the last pending row is settled", sight{last: 5}, false},
		{"a delayed row", sight{last: 6}, true},
		{"an operator's change", sight{last: 6, changes: 1}, true},
	} {
		if got := p.observe(time.Time{}, step.seen, 0, 0, nil); got != step.want {
			t.Errorf("%s: signaled %t, want %t", step.name, got, step.want)
		}
	}
}
