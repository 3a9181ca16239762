package console

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/ops"
)

// verdict answers "is anything late, and why?" in one sentence.
type verdict struct {
	Tone, Text string
	Fix        fix
}

// fix is the page on which to resolve a problem.
type fix struct{ Label, Path string }

func newVerdict(status ops.SourceStatus, destinations []destination, noun string) verdict {
	if c := status.Capture; captureIsLate(c) { // uncaptured events are in no destination's backlog
		return verdict{"bad", sentence(c.Problem.Message + "."), fix{"Check capture", "/relays"}}
	}
	if len(destinations) == 0 {
		return verdict{"info", "Nothing is being delivered, because no relay has registered a destination yet.", fix{"Check the setup", "/doctor"}}
	}
	if late := slices.DeleteFunc(slices.Clone(destinations), func(d destination) bool { return !d.SLA.Breached }); len(late) > 0 {
		return lateVerdict(status, late, noun)
	}
	for _, d := range destinations {
		if d.pauseUnconfirmed() {
			return verdict{"warn", fmt.Sprintf("%s paused delivery to %s, but the pause is not confirmed.", d.Pause.By, d.Name), fix{"Review the pause", "/destinations"}}
		}
		if cause, remedy := stoppage(status, d); cause != "" {
			return verdict{"warn", fmt.Sprintf("Nothing is late yet, but delivery to %s has stopped because %s.", d.Name, cause), remedy}
		}
	}
	for _, d := range destinations {
		if cause, remedy := currentCause(d, noun); cause != "" {
			return verdict{"warn", fmt.Sprintf("Nothing is late yet, but delivery to %s is delayed because %s.", d.Name, cause), remedy}
		}
	}
	if failed := sumDestinations(status.Destinations).Failed; failed.N > 0 {
		return verdict{"warn", fmt.Sprintf("Nothing is late, but %s failed.", counted(failed, noun)), fix{"Review failures", "/failures"}}
	}
	if c := status.Capture; c != nil && c.Problem != nil {
		return verdict{"warn", sentence(c.Problem.Message + "."), fix{"Check capture", "/relays"}}
	}
	return verdict{Tone: "good", Text: "Nothing is late: every destination is within its SLA."}
}

// captureIsLate excludes the problems that are not known to delay events.
func captureIsLate(c *ops.CaptureStatus) bool {
	return c != nil && c.Problem != nil && c.Problem.Code != "capture-unverified" && c.Problem.Code != "capture-owner-denied"
}

func lateVerdict(status ops.SourceStatus, late []destination, noun string) verdict {
	d := slices.MaxFunc(late, func(a, b destination) int { return cmp.Compare(slaUsed(a.SLA), slaUsed(b.SLA)) })
	cause, remedy := stoppage(status, d)
	if cause == "" {
		cause, remedy = currentCause(d, noun)
	}
	if cause == "" {
		cause, remedy = slowdown(status, d, noun)
	}
	text := fmt.Sprintf("delivery to %s is %s behind (SLA %s) because %s.", d.Name, duration(d.SLA.AgeSeconds), duration(d.SLA.MaxAgeSeconds), cause)
	if len(late) > 1 {
		text = fmt.Sprintf("%d destinations are late; %s", len(late), text)
	}
	return verdict{"bad", sentence(text), remedy}
}

// stoppage returns why a destination receives nothing, or "".
func stoppage(status ops.SourceStatus, d destination) (string, fix) {
	running := d.Breaker.Relays > 0 || slices.ContainsFunc(d.Leases, func(l ops.LeaseStatus) bool { return l.Held }) ||
		len(d.Leases) == 0 && slices.ContainsFunc(status.Relays, func(r ops.RelayStatus) bool { return !r.Gone })
	switch {
	case status.NeedsRebase:
		return "the database was restored and needs a rebase", fix{"See the fix", "/doctor"}
	case d.Pause != nil:
		return d.Pause.By + " paused it", fix{"Review the pause", "/destinations"}
	case d.Breaker.Open > 0:
		return "the destination is unavailable", fix{"See the error", "/destinations"}
	case !running && !status.Tasks:
		return "no relay is serving it", fix{"Check relays", "/relays"}
	}
	return "", fix{}
}

// slowdown returns the likeliest reason why a running destination is late.
func slowdown(status ops.SourceStatus, d destination, noun string) (string, fix) {
	switch limit := d.SLA.MaxAgeSeconds; {
	case d.BlockedKeys.N > 0 && d.OldestBlockedSeconds > limit:
		return "failures block " + counted(d.BlockedKeys, "key"), fix{"Unblock keys", "/keys"}
	case d.Stuck.N > 0:
		return "the claim on " + counted(d.Stuck, noun) + " has expired", fix{"Check relays", "/relays"}
	case d.Waiting.N > 0:
		return counted(d.Waiting, noun) + " must be retried", fix{"See the retries", "/destinations"}
	case status.Tasks:
		return "workers are stopped or too slow", fix{"Run the doctor", "/doctor"}
	}
	return "of a backlog of " + counted(d.Pending, noun), fix{"Run the doctor", "/doctor"}
}
