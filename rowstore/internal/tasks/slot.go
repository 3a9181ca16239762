package tasks

import (
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// An interrupted task keeps its shared slots by staying claimed, by no worker, until its claim expires.
// Its claimed_by is then interruptedOwner, followed by groupSlot.until.
const interruptedOwner = "outrider-interrupted-"

// groupSlot is a claim's share of a group's limit, and of store.TypeParams.Concurrency.
type groupSlot struct {
	limited   bool  // such a limit applies to the task
	recovered bool  // an earlier handler may still be running
	until     int64 // when the task loses the slot, by the database's clock; 0 until the endpoint has refused it
}

// interrupted reports whether a worker has passed the claim on, so that its expiry is not a crash.
func (s storedClaim) interrupted() (until int64, ok bool) {
	owner, _ := s.fence.(string)
	text, ok := strings.CutPrefix(owner, interruptedOwner)
	until, _ = strconv.ParseInt(text, 10, 64) // 0 for other owners
	return until, ok
}

// keep returns the change that passes a claim on, or nil if the outcome frees the slot. now is the database's time.
func (s groupSlot) keep(o *state.Outbox, outcome store.Outcome, now int64) *state.Change {
	var delay time.Duration
	switch {
	case !s.limited:
		return nil
	case outcome.KeepSlot > 0 && outcome.Interrupted:
		s.until = 0
	case s.recovered && outcome.State == store.Pending: // it was not sent
	case s.recovered && outcome.KeepSlot > 0:
		if s.until == 0 {
			s.until = now + outcome.KeepSlot.Microseconds()
		}
		if delay = min(taskfail.ResendInterval, time.Duration(s.until-now)*time.Microsecond); delay <= 0 {
			return nil
		}
	default:
		return nil
	}
	return o.Rows.Change().Attempts(outcome.Attempts).Set(o.ClaimedBy, `?`, interruptedOwner+strconv.FormatInt(s.until, 10)).
		After(o.ClaimedAt, delay-o.StuckAfter)
}
