package worker

import (
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// slowPoll is the polling interval from which it can explain a delay.
const slowPoll = 5 * time.Second

// waits describes the limits that the scheduler has reached, by their configuration keys.
func (w *worker) waits() (waits []relay.Wait) {
	for _, reached := range w.reachedLimits() {
		var t config.TaskType
		if i := slices.IndexFunc(w.Types, func(t config.TaskType) bool { return t.Name == reached.Type }); i >= 0 {
			t = w.Types[i]
		}
		concurrency, shared, rate := w.Concurrency, w.SharedConcurrency, w.Rate
		if reached.OfType {
			concurrency, shared, rate = t.Concurrency, t.SharedConcurrency, t.Rate
		}
		out := relay.Wait{Kind: relay.WaitSetting, Worker: w.Name, Type: t.Name, Priority: t.Priority, OfType: reached.OfType, Until: reached.Until}
		switch reached.Reason {
		case store.WaitConcurrency:
			out.Kind, out.Setting, out.Value = relay.WaitSlots, "concurrency", fmt.Sprint(concurrency)
		case store.WaitSharedConcurrency:
			out.Kind, out.Setting, out.Value, out.Shared = relay.WaitSlots, "shared_concurrency", fmt.Sprint(shared), true
		case store.WaitGroupRate: // with this kind, older releases also apply it only to tasks with a group
			out.Kind, out.Setting, out.Value, out.Shared = relay.WaitGroup, "group_rate", t.GroupRate.String(), true
		case store.WaitCost:
			out.Setting, out.Value, out.Shared = "cost.rate", config.Rate(w.Cost.Rate).String(), true
		case store.WaitRate:
			out.Setting, out.Value, out.Shared = "rate", rate.String(), true
		case store.WaitInstanceRate:
			out.Setting, out.Value = "instance_rate", w.InstanceRate.String()
		case store.WaitEvery:
			out.Setting, out.Value = "every", words.Setting(w.Every)
		}
		waits = append(waits, out)
	}
	if len(waits) > 0 || w.Poll < slowPoll {
		return waits
	}
	poll := relay.Wait{Kind: relay.WaitSetting, Setting: "poll", Value: w.Poll.String(), Worker: w.Name}
	if len(w.Types) == 0 {
		return []relay.Wait{poll}
	}
	for _, t := range w.Types {
		poll.Type = t.Name
		waits = append(waits, poll)
	}
	return waits
}

// Usage returns that of each worker.
func (p *Pool) Usage() (all []pauses.Usage) {
	for _, w := range p.workers {
		u := w.scheduler.Usage()
		all = append(all, pauses.Usage{Worker: w.Name, Slot: u.Slot, Cost: u.Cost, Stalled: u.Stalled})
	}
	return all
}

// reachedLimits extends a worker's shared concurrency to the types that have not asked for a slot.
// A diagnosis learns from the waits which types can hold the slots.
func (w *worker) reachedLimits() []task.Wait {
	reached := w.scheduler.Waits()
	if !slices.ContainsFunc(reached, func(r task.Wait) bool { return r.Reason == store.WaitSharedConcurrency && !r.OfType }) {
		return reached
	}
	for _, t := range w.Types {
		if full := (task.Wait{Type: t.Name, Reason: store.WaitSharedConcurrency}); !slices.Contains(reached, full) {
			reached = append(reached, full)
		}
	}
	return reached
}
