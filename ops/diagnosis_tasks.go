package ops

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// maxGroupFindings is the number of held groups that get a finding of their own.
const maxGroupFindings = 5

// heldStates selects the tasks that a hold delays.
const heldStates = "state:pending,waiting "

func (o Overview) heldTypeReasons(d DestinationStatus) (reasons []Finding) {
	for _, name := range slices.Sorted(maps.Keys(d.HeldTypes)) {
		f := Finding{Code: "type-held", Destination: d.Name, Type: name, Until: d.HeldTypes[name], Errors: o.Causes.deferrals(name),
			Message: fmt.Sprintf("tasks%s are held because their handler has asked for a delay, and resume %s", ofType(name), words.Relative(d.HeldTypes[name]))}
		reasons = append(reasons, f.remedy("wait, or repair the cause of the handler's error and end the hold with a redrive",
			previewCommand("redrive", heldStates+FilterTerm("type", name))))
	}
	return reasons
}

// heldGroupReasons reports one cause, for which the other held groups are details.
func heldGroupReasons(d DestinationStatus) (reasons []Finding) {
	const fix = "wait, or raise the handler's limit and end the hold with a redrive"
	named := d.HeldGroups[:min(len(d.HeldGroups), maxGroupFindings)]
	for _, g := range named {
		reasons = append(reasons, g.finding(d.Name).remedy(fix, previewCommand("redrive", heldStates+FilterTerm("type", g.Type)+" "+FilterTerm("group", g.Group))))
	}
	if others := d.HeldGroups[len(named):]; len(others) > 0 {
		f := Finding{Code: "group-held", Destination: d.Name, Until: others[0].Until, Message: fmt.Sprintf(
			"%d more of the groups are held; the last hold ends %s", len(others)+d.OmittedHeldGroups, words.Relative(others[0].Until))}
		reasons = append(reasons, f.remedy(fix, "outrider list --state waiting"))
	}
	if len(reasons) > 1 {
		g := named[0]
		reasons[0].Summary = fmt.Sprintf("%d groups are held because their handler is throttled, such as %q of type %s, which resumes %s",
			len(d.HeldGroups)+d.OmittedHeldGroups, g.Group, g.Type, words.Relative(g.Until))
		for i := range reasons[1:] {
			reasons[i+1].Because = "group-held"
		}
	}
	return reasons
}

// maxTypesOfWait is the number of types that a brief report names for one reason.
const maxTypesOfWait = 5

// foldRepeatedWaits turns the findings of further types into details, if many types wait for the same reason and have
// the same remedy. A full worker can otherwise fill a report with hundreds of them.
func foldRepeatedWaits(reasons []Finding) {
	same := map[[2]string][]*Finding{}
	for i := range reasons {
		if f := &reasons[i]; f.WaitReason != "" {
			key := [2]string{f.Limit, f.Remedy}
			same[key] = append(same[key], f)
		}
	}
	for _, all := range same {
		if len(all) <= maxTypesOfWait+1 { // a count is no shorter than one further type
			continue
		}
		last, others := all[maxTypesOfWait-1], all[maxTypesOfWait:]
		last.Summary = fmt.Sprintf("%s; %d more types wait for the same reason", last.Message, len(others))
		for _, f := range others {
			f.Because = f.Code
		}
	}
}

func (g HeldGroup) finding(destination string) Finding {
	return Finding{Code: "group-held", Destination: destination, Type: g.Type, Group: g.Group, Until: g.Until, Message: fmt.Sprintf(
		"tasks of type %s in group %q are held because their handler is throttled, and resume %s", g.Type, g.Group, words.Relative(g.Until))}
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
			_, fix, _ := strings.Cut(r.Problem, "; ")
			f.Fix = cmp.Or(fix, "correct this problem; the workers' logs can have details")
		case r.Overdue:
			f.Code, f.Since = "schedule-overdue", r.NextAt
			f.Message = fmt.Sprintf("recurring task %s was due %s, and has not been enqueued", r.Name, words.Relative(r.NextAt))
			f.Fix = "start a worker that declares it, or read that worker's log"
		default:
			continue
		}
		reasons = append(reasons, f)
	}
	return reasons
}
