package ops

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// maxGroupFindings is the number of held groups that get a finding of their own.
const maxGroupFindings = 5

// heldStates selects the tasks that a hold delays.
const heldStates = "state:pending,waiting "

func heldTypeReasons(d DestinationStatus) (reasons []Finding) {
	for _, name := range slices.Sorted(maps.Keys(d.HeldTypes)) {
		f := Finding{Code: "type-held", Destination: d.Name, Type: name, Until: d.HeldTypes[name],
			Message: fmt.Sprintf("no worker starts tasks of type %s until %s, because their handler is throttled", name, d.HeldTypes[name].Format(time.RFC3339))}
		reasons = append(reasons, f.remedy("wait, or raise its limit and then end the hold by retrying a task of this type",
			previewCommand("redrive", heldStates+FilterTerm("type", name))))
	}
	return reasons
}

func heldGroupReasons(d DestinationStatus) (reasons []Finding) {
	const fix = "wait, or raise the limit and then end the hold by retrying a task of the group"
	named := d.HeldGroups[:min(len(d.HeldGroups), maxGroupFindings)]
	for _, g := range named {
		reasons = append(reasons, g.finding(d.Name).remedy(fix, previewCommand("redrive", heldStates+FilterTerm("type", g.Type)+" "+FilterTerm("group", g.Group))))
	}
	if others := d.HeldGroups[len(named):]; len(others) > 0 {
		f := Finding{Code: "group-held", Destination: d.Name, Until: others[0].Until, Message: fmt.Sprintf(
			"further groups that are held, until %s at the latest: %d", others[0].Until.Format(time.RFC3339), len(others)+d.OmittedHeldGroups)}
		reasons = append(reasons, f.remedy(fix, "outrider list --state waiting"))
	}
	return reasons
}

func (g HeldGroup) finding(destination string) Finding {
	return Finding{Code: "group-held", Destination: destination, Type: g.Type, Group: g.Group, Until: g.Until, Message: fmt.Sprintf(
		"no worker starts tasks of type %s in group %q until %s, because their handler is throttled", g.Type, g.Group, g.Until.Format(time.RFC3339))}
}

// holdOfGroup returns the hold that keeps a task from starting, if there is one.
func (o Overview) holdOfGroup(e store.Entry) []Finding {
	if e.Task == nil || e.State == store.InHand || !awaitsDelivery(e.State) {
		return nil
	}
	i := slices.IndexFunc(o.heldGroups, func(h store.GroupHold) bool { return h.Type == e.Type && h.Group == e.Task.Group })
	if i < 0 {
		return nil
	}
	f := newHeldGroup(o.heldGroups[i]).finding(e.Destination)
	return []Finding{f.remedy("wait, or raise the limit and then end the hold by running this task now", rowCommand("retry", e.Row))}
}

func scheduleReasons(d DestinationStatus) (reasons []Finding) {
	for _, r := range d.Schedules {
		f := Finding{Destination: d.Name, Type: r.Type}
		switch {
		case r.Problem != "":
			f.Code, f.Message = "schedule-failing", fmt.Sprintf("recurring task %s is not enqueued: %s", r.Name, r.Problem)
			f.Fix = "correct this problem; the workers' logs can have details"
		case r.Overdue:
			f.Code, f.Since = "schedule-overdue", r.NextAt
			f.Message = fmt.Sprintf("recurring task %s was due at %s, and has not been enqueued", r.Name, r.NextAt.Format(time.RFC3339))
			f.Fix = "start a worker that declares it, or read that worker's log"
		default:
			continue
		}
		reasons = append(reasons, f)
	}
	return reasons
}
