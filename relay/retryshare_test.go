package relay

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
)

// Sound events among the doubtful ones raise their share. The others must not then fill the sink.
func TestShareDoesNotGrowWhileARetryIsUnanswered(t *testing.T) {
	d := newDispatcher(testDestination(t, memsink.Config{}, nil), nil)
	d.share.recovered[kindDoubtful] = 500
	retry := &call{kind: kindRetry, msgs: make([]sink.Message, 1)}
	retry.unreported.Store(1)
	d.open = []*call{retry}
	for age, want := range map[time.Duration]int{0: d.share.concurrency/4 + 500, d.dest.SlowAfter: d.share.concurrency / 4} {
		if got := d.room(0, age)[kindDoubtful]; got != want {
			t.Errorf("with a retry that is unanswered for %v, there is room for %d, want %d", age, got, want)
		}
	}
}
