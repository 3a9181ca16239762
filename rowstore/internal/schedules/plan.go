package schedules

import (
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// renewDeclarationAfter is the age at which a worker renews a declaration.
const renewDeclarationAfter = 20 * time.Second

// scheduleStep decides how one worker changes one row of {schedules}. It does no I/O.
type scheduleStep struct {
	// declared is nil unless the worker declares the row's name.
	declared *state.ScheduleDefinition
	// fresh means that the worker has not yet recorded this declaration.
	fresh bool
	// postpone leaves a due occurrence for a later step, as a paused worker does.
	postpone bool
	// drop advances past a due occurrence without a task, because the schedule is paused.
	drop bool
}

// apply returns the new row, and the occurrence to enqueue or 0.
//
// A declaration replaces a different one only if it is fresh, or if the other has lapsed. During a
// rolling deployment, all instances therefore follow the newest rule.
func (s scheduleStep) apply(r state.ScheduleRow) (_ state.ScheduleRow, occurrence int64) {
	from := r.Now
	switch {
	case s.declared == nil:
		if r.DeclaredAt != 0 {
			return r, 0
		}
	case r.Inserted(): // the application's row is not overwritten
	case *s.declared == r.ScheduleDefinition:
		if r.Now-r.DeclaredAt > renewDeclarationAfter.Microseconds() {
			r.DeclaredAt = r.Now
		}
	case s.fresh || r.DeclaredAt == 0:
		r.ScheduleDefinition, r.DeclaredAt = *s.declared, r.Now
	case r.Lapsed(): // an instance that keeps crashing must not hide the occurrences of this rule
		from, r.ScheduleDefinition, r.DeclaredAt = r.DeclaredAt, *s.declared, r.Now
	}
	if r.Rule().Off() { // This also drops an occurrence that is already due.
		r.PlannedRule, r.NextAt, r.Problem = r.RuleKey(), 0, ""
	}
	if r.PlannedRule == r.RuleKey() && (!r.Due() || s.postpone) {
		return r, 0
	}
	r.PlannedRule, r.Problem = r.RuleKey(), ""
	next, err := r.Rule().Parse()
	switch {
	case err != nil:
		r.NextAt, r.Problem = 0, err.Error()
		return r, 0
	case r.Due() && s.postpone: // a change of the rule does not drop an occurrence that is already due
		return r, 0
	case r.Due() && s.drop:
		from = r.Now
	case r.Due() && r.NextAt > r.LastAt:
		from, occurrence = r.Now, r.NextAt
	}
	r.NextAt = next(time.UnixMicro(max(from, r.LastAt))).UnixMicro() // the clock can have moved back
	return r, occurrence
}
