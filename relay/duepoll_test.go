package relay

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

func TestDuePollIsFasterAfterRecords(t *testing.T) {
	const ms = time.Millisecond
	w := &worker{relay: &Relay{cfg: Config{DuePoll: 500 * ms}}}
	for _, step := range []struct {
		records   int
		now, want time.Duration
	}{{0, 0, 500 * ms}, {1, 500 * ms, 50 * ms}, {0, 950 * ms, 50 * ms}, {0, 1000 * ms, 500 * ms}} {
		if got := w.duePoll(&store.Claim{Records: make([]outrider.Record, step.records)}, step.now); got != step.want {
			t.Errorf("at %v: got %v, want %v", step.now, got, step.want)
		}
	}
}
