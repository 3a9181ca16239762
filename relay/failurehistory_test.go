package relay

import (
	"testing"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
)

func TestFailureHistoryRelatesAttempts(t *testing.T) {
	h, unknown := newFailureHistory(5), answer(sink.Unknown, sink.ClassTimeout)
	for i, step := range []struct {
		result    sink.Result
		delivered uint64
		want      tally
		count     int
	}{
		{unknown, 0, tally{}, 1},
		{unknown, 0, tally{repeated: 1}, 2},
		{unknown, 1, tally{repeated: 1, bypassed: 1, isolated: 1}, 3},
		{memsink.Deliver, 2, tally{recovered: 1}, 0},
	} {
		var got tally
		h.record(attempt{row: "1", result: &step.result, deliveredBefore: step.delivered, delivered: step.delivered}, &got)
		if got != step.want || h.streak("1").count != step.count {
			t.Errorf("step %d: tally %+v, streak %+v", i, got, h.streak("1"))
		}
	}
}

func TestHangCountsOnlyAloneAndAfterDeliveries(t *testing.T) {
	h := newFailureHistory(5)
	for i, step := range []struct {
		alone     bool
		delivered uint64
		want      int
	}{{false, 0, 1}, {false, 1, 1}, {true, 1, 1}, {true, 2, 2}} {
		if got := h.recordHang("1", step.alone, step.delivered); got != step.want || h.hasHungAlone("1") != step.alone {
			t.Errorf("step %d: %d hangs, want %d", i, got, step.want)
		}
	}
}
