package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/ops"
)

// verdict answers "is anything late, and why?" in one sentence.
type verdict struct {
	Tone, Text string
	Fix        fix
}

// fix is the page on which to resolve a problem.
type fix struct{ Label, Path string }

// fixes has the page for each reason that has a better one than the doctor.
var fixes = map[string]fix{
	"relay-absent": {"Check relays", "/relays"}, "relay-stopped": {"Check relays", "/relays"}, "destination-unserved": {"Check relays", "/relays"},
	"stuck-publishing": {"Check relays", "/relays"}, "destination-paused": {"Review the pause", "/destinations"},
	"breaker-open": {"See the error", "/destinations"}, "delivery-failing": {"See the error", "/failures"},
	"worker-absent": {"Check workers", "/relays"}, "type-unserved": {"Check workers", "/relays"},
	"failed-events": {"Review failures", "/failures"}, "keys-blocked": {"Unblock keys", "/keys"},
}

// newVerdict words the first reason of the diagnosis, or the cause of the first delay.
func newVerdict(o ops.Overview) verdict {
	reasons := slices.DeleteFunc(o.Reasons(), func(f ops.Finding) bool {
		return f.Severity == ops.SeverityInfo || f.Code == "operation-stopped" // the page lists those operations
	})
	switch {
	case o.Status.Tasks && len(o.Status.Destinations) == 0 && len(reasons) == 0:
		return verdict{"info", "No task is being run, because no worker has started yet.", fix{"Check the setup", "/doctor"}}
	case len(o.Status.Destinations) == 0 && (len(reasons) == 0 || reasons[0].Code == "relay-stopped"):
		return verdict{"info", "Nothing is being delivered, because no relay has registered a destination yet.", fix{"Check the setup", "/doctor"}}
	case len(reasons) == 0 && o.Forecast() != "":
		return verdict{Tone: "warn", Text: "Nothing is late yet, but " + o.Forecast() + "."}
	case len(reasons) == 0 && o.Status.Tasks:
		return verdict{Tone: "good", Text: "Nothing is late: every task is within its SLA."}
	case len(reasons) == 0:
		return verdict{Tone: "good", Text: "Nothing is late: every destination is within its SLA."}
	}
	first, v := reasons[0], verdict{Tone: "warn"}
	if i := slices.IndexFunc(reasons, func(f ops.Finding) bool { return f.Code == "sla-exceeded" }); i >= 0 {
		late := reasons[i]
		if first, v.Text = late, "Delivery is late. "; o.Status.Tasks {
			v.Text = "Tasks are late. "
		}
		causes := slices.DeleteFunc(o.Reasons(), func(f ops.Finding) bool {
			return f.Code != late.Because || f.Destination != "" && f.Destination != late.Destination && !o.Status.Tasks
		})
		if len(causes) > 0 {
			first = causes[max(0, slices.IndexFunc(causes, func(f ops.Finding) bool { return f.Type == late.Type }))]
		}
	}
	if v.Text != "" || first.Severity == ops.SeverityCritical && first.Code != "relay-absent" {
		v.Tone = "bad"
	}
	cause, _ := first.Brief()
	if first.Code == "failed-events" {
		cause = cmp.Or(o.FailureHeadline(), cause)
	}
	v.Text, v.Fix = v.Text+sentence(cause+"."), cmp.Or(fixes[first.Code], fix{"See the fix", "/doctor"})
	if strings.HasPrefix(first.Code, "capture-") {
		v.Fix = fix{"Check capture", "/relays"}
	}
	return v
}

// captureIsLate excludes the problems that are not known to delay events.
func captureIsLate(c *ops.CaptureStatus) bool {
	return c != nil && c.Problem != nil && c.Problem.Code != "capture-unverified" && c.Problem.Code != "capture-owner-denied"
}
