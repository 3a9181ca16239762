package worker

import (
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// trackCause records since when tasks fail with an error. The table has only their last failures.
func (p *Pool) trackCause(t *store.Task, o store.Outcome) {
	if o.State != store.Waiting || o.Interrupted || o.KeepSlot > 0 || o.Class == "" { // an interruption, the wait for its handler and a snooze are no failures
		p.causes.Finish(t.Row)
		return
	}
	if o.Deferred {
		o.Class = cause.Deferred
	}
	p.causes.Fail(cause.Failure{Row: t.Row, Class: o.Class, Message: o.Message, Due: o.Due}, time.Since(p.started))
}

func (p *Pool) failureHealth() (failures []relay.FailureHealth) {
	now := time.Since(p.started)
	for _, s := range p.causes.Series(now) {
		failures = append(failures, relay.FailureHealth{ID: s.ID, Class: s.Class, Error: s.Error, Events: s.Rows, Age: now - s.First, Last: now - s.Last})
	}
	return failures
}
