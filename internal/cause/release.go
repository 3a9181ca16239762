package cause

import "github.com/outrider-dev/outrider/sink"

// IsRelease reports whether the class and message of a waiting event describe no failure: its relay
// only released it, because the destination was busy or the relay stopped.
func IsRelease(class, message string) bool {
	return message == "" && (class == string(sink.ClassHeld) || class == string(sink.ClassStopped))
}

// IsReleaseSQL is IsRelease for two SQL expressions.
func IsReleaseSQL(class, message string) string {
	return `(` + message + ` = '' and ` + class + ` in ('` + string(sink.ClassHeld) + `', '` + string(sink.ClassStopped) + `'))`
}
