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

// KeyAdvances reports whether the first event of a key is only slow or released, and has not failed.
// The later events of that key wait for it, but reports do not count the key as blocked.
func KeyAdvances(inFlight bool, class, message string) bool {
	return IsRelease(class, message) || inFlight && class == "" && message == ""
}

// KeyAdvancesSQL is KeyAdvances for the alias of a stream's delivery state table.
func KeyAdvancesSQL(x string) string {
	return `(` + IsReleaseSQL(x+`.class`, x+`.message`) + ` or ` + x + `.state = 'PUBLISHING' and ` + x + `.class = '' and ` + x + `.message = '')`
}
