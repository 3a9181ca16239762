package worker

import (
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/task"
)

// slowPoll is the polling interval from which it can explain a delay.
const slowPoll = 5 * time.Second

// waits describes the limits that the scheduler has reached, by their configuration keys.
func (w *worker) waits() (waits []relay.Wait) {
	for _, reached := range w.scheduler.Waits() {
		var t config.TaskType
		if i := slices.IndexFunc(w.Types, func(t config.TaskType) bool { return t.Name == reached.Type }); i >= 0 {
			t = w.Types[i]
		}
		concurrency, rate := w.Concurrency, w.Rate
		if reached.OfType {
			concurrency, rate = t.Concurrency, t.Rate
		}
		out := relay.Wait{Kind: relay.WaitSetting, Worker: w.Name, Type: t.Name, Priority: t.Priority, OfType: reached.OfType}
		switch reached.Limit {
		case task.LimitConcurrency:
			out.Kind, out.Setting, out.Value = relay.WaitSlots, "concurrency", fmt.Sprint(concurrency)
		case task.LimitGroupConcurrency:
			out.Kind, out.Setting, out.Value, out.Shared = relay.WaitGroup, "group_concurrency", fmt.Sprint(t.GroupConcurrency), true
		case task.LimitSharedRate:
			out.Setting, out.Value, out.Shared = "rate", rate.PerUnit(), true
		case task.LimitRate:
			out.Setting, out.Value = "instance_rate", w.InstanceRate.PerUnit()
		case task.LimitEvery:
			out.Setting, out.Value = "every", w.Every.String()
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
