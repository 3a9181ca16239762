package cause

import (
	"strings"

	"github.com/outrider-dev/outrider/sink"
)

// Deferred is the class of a task whose last request used no attempt.
const Deferred = "deferred"

// CanceledInFlight is what workers up to 0.5.0 store for Interrupted, with the class Deferred.
const CanceledInFlight = "publish canceled while the message was in flight"

// IsInterrupted reports whether a stored error records that a shutdown interrupted a task.
func IsInterrupted(class, message string) bool {
	return class == string(sink.ClassStopped) && message == Interrupted || class == Deferred && message == CanceledInFlight
}

// IsStillRunning reports whether a stored error records that a task was deferred because an earlier handler still ran.
func IsStillRunning(class, message string) bool {
	return class == Deferred && (strings.HasPrefix(message, StillRunning) || strings.HasPrefix(message, FormerStillRunning))
}

// Interruption describes a stored error that is one of these two, and thus no failure. It returns "" for any other.
func Interruption(class, message string) string {
	switch {
	case IsInterrupted(class, message):
		return Interrupted
	case IsStillRunning(class, message):
		return "deferred while an earlier handler was still running"
	}
	return ""
}
