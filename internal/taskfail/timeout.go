package taskfail

import (
	"log/slog"
	"time"
)

// WarnOfDefaultTimeout logs that a task has exceeded a timeout which the user has not chosen.
func WarnOfDefaultTimeout(log *slog.Logger, taskType string, timeout time.Duration, setting string) {
	log.Warn("a task exceeded the default timeout; each retry repeats its work", "type", taskType, "timeout", timeout.String(),
		"hint", "set "+setting+" above the longest run of a handler; on an adopted table without claimed_by, stuck_after must be longer still")
}
