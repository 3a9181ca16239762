package relay

import (
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider/internal/sinkkit/hostload"
)

// hostWait returns the WaitHost of a destination that has several hosts, given the rest of its health. paced reports
// that most waiting events wait for a rate, atLimit that a lease has reached Config.MaxExceptions, and behind that one has unread events.
func (d *destination) hostWait(h *DestinationHealth, paced, atLimit, behind bool) (Wait, bool) {
	reporter, ok := d.Sink.(hostload.Reporter)
	if !ok {
		return Wait{}, false
	}
	load := reporter.HostLoad()
	w := Wait{Kind: WaitHost, Host: load.Busiest, Setting: "max_exceptions", Value: strconv.Itoa(d.relay.cfg.MaxExceptions)}
	slow := slices.IndexFunc(h.Waits, func(w Wait) bool { return (w.Kind == WaitReceiver || w.Kind == WaitSetting) && w.Latency > 0 })
	switch {
	case paced && atLimit:
		w.Host = load.Paced
	case paced && behind: // each claim waits for the rate before its other events are deferred
		rate := d.Limits.rateWait()
		w.Host, w.Setting, w.Value = load.Paced, rate.Setting, rate.Value
	case slow >= 0 && load.Setting != "":
		w.Setting, w.Value, w.Latency = load.Setting, strconv.Itoa(load.Limit), h.Waits[slow].Latency
	case slow >= 0 && atLimit && len(h.Failures) == 0: // the events that a slow host has not taken in time wait in the store
		w.Latency = h.Waits[slow].Latency
	default:
		return Wait{}, false
	}
	return w, w.Host != ""
}
