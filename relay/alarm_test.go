package relay

import (
	"testing"
	"time"
)

func TestAlarmKeepsTheEarliestTime(t *testing.T) {
	var a alarm
	for _, at := range []time.Duration{0, 5, 3, 0, 7} {
		a.set(at)
	}
	if a.at != 3 {
		t.Errorf("alarm at %d, want 3", a.at)
	}
}
