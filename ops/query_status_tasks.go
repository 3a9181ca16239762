package ops

import (
	"cmp"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// maxListedGroups bounds DestinationStatus.HeldGroups.
	maxListedGroups = 100
	// scheduleTolerance is how late an occurrence can be before it counts as overdue.
	scheduleTolerance = time.Minute
)

// HeldGroup is a group of tasks that no worker claims, because its handler is throttled.
type HeldGroup struct {
	Type  string    `json:"type"`
	Group string    `json:"group"`
	Until time.Time `json:"until"`
}

// RecurringTask is the last and the next run of a recurring task.
type RecurringTask struct {
	store.ScheduleStatus
	// Overdue reports that NextAt is more than a minute ago.
	Overdue bool `json:"overdue,omitempty"`
	// Pause is set while an operator has paused the schedule. NextAt is then zero. A schedule whose
	// row was deleted during its pause has only a name.
	Pause *SchedulePause `json:"pause,omitempty"`
}

func newHeldGroup(h store.GroupHold) HeldGroup {
	return HeldGroup{Type: h.Type, Group: h.Group, Until: jsonTime(time.Now().Add(h.Remaining))}
}

// setTaskStatus sets the fields that only a task table has.
func (d *DestinationStatus) setTaskStatus(s store.DestinationStatus) {
	if len(s.HeldTypes) > 0 {
		d.HeldTypes = map[string]time.Time{}
	}
	for name, remaining := range s.HeldTypes {
		d.HeldTypes[name] = jsonTime(time.Now().Add(remaining))
	}
	holds := slices.SortedFunc(slices.Values(s.HeldGroups), func(a, b store.GroupHold) int {
		return cmp.Or(cmp.Compare(b.Remaining, a.Remaining), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Group, b.Group))
	})
	for _, h := range holds[:min(len(holds), maxListedGroups)] {
		d.HeldGroups = append(d.HeldGroups, newHeldGroup(h))
	}
	d.OmittedHeldGroups = len(holds) - len(d.HeldGroups)
	for _, r := range s.Schedules {
		d.Schedules = append(d.Schedules, newRecurringTask(r))
	}
}

func newRecurringTask(s store.ScheduleStatus) RecurringTask {
	s.LastAt, s.NextAt, s.SkippingSince = jsonTime(s.LastAt), jsonTime(s.NextAt), jsonTime(s.SkippingSince)
	return RecurringTask{ScheduleStatus: s, Overdue: !s.NextAt.IsZero() && time.Since(s.NextAt) > scheduleTolerance}
}

// firstTasks returns the ScanParams.Rows for a diagnosis that needs only the first page of some states, or nil
// unless the backlog is long. If it returns store.MaxRows, there can be further tasks.
func firstTasks(d store.DestinationStatus, states ...store.State) (rows []string) {
	for _, t := range d.FirstTasks {
		if slices.Contains(states, t.State) && len(rows) < store.MaxRows {
			rows = append(rows, t.Row)
		}
	}
	return rows
}
