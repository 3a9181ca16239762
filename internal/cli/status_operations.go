package cli

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/ops"
)

// stoppedOperations returns the unfinished bulk operations that no process is running.
func stoppedOperations(unfinished []ops.Operation) []ops.Operation {
	return slices.DeleteFunc(unfinished, func(op ops.Operation) bool { return op.State.Runnable() && op.Runner != "" })
}

func (v monitorView) operationWarnings(flags string) (warnings []string) {
	for _, op := range v.stopped {
		problem := "is unfinished, and no process is running it"
		if op.State == ops.OperationPaused {
			problem = "is paused (" + line(cmp.Or(op.StopReason, "no reason was given"), 300) + ")"
		} else if op.State == ops.OperationAwaitingApproval {
			problem = "awaits approval"
		}
		warnings = append(warnings, fmt.Sprintf("%s %s %s; review it: outrider ops show %[2]s%[4]s", op.Verb, op.ID, problem, flags))
	}
	return warnings
}
