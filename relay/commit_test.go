package relay

import (
	"testing"
	"time"
)

func TestSettlementLingersForAStart(t *testing.T) {
	var s commitSchedule
	c, settled, next := &commit{}, startedClaim(1, "a"), startedClaim(2, "a")
	check := func(maxWait, now time.Duration, wantOK bool, wantAt time.Duration) {
		t.Helper()
		if ok, at := s.ready(c, maxWait, now); ok != wantOK || at != wantAt {
			t.Errorf("at %d: got %v, %d, want %v, %d", now, ok, at, wantOK, wantAt)
		}
	}
	check(10, 1, false, 0) // empty
	c.addFirstSettlement(settled)
	check(0, 1, true, 0)
	check(10, 1, false, 11)
	check(10, 5, false, 11)
	check(10, 11, true, 0)
	c.addStart(next)
	check(10, 5, true, 0)
	if s.begin(c, 5); !s.starting() || settled.stage != stageSettling || next.stage != stageStarting {
		t.Errorf("stages %d and %d", settled.stage, next.stage)
	}
}
