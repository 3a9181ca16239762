package cause

import (
	"regexp"
	"strings"
)

const maxDetailBytes = 400

// Detail returns the start of a task's error in one line. Unlike Summary, it includes the
// handler's response, so it must not be stored in samples.
func Detail(message string) string {
	message = strings.Join(strings.Fields(Display(message)), " ")
	if IsTraceback([]byte(message)) {
		return OmitMiddle(message, maxDetailBytes)
	}
	if len(message) > maxDetailBytes {
		return strings.ToValidUTF8(message[:maxDetailBytes], "") + "…"
	}
	return message
}

var address = regexp.MustCompile(`\w+://[^\s"']+`)

// Pattern is Group for the current errors of tasks, of which a report has only a few. It also ignores URLs.
func Pattern(message string) string {
	return Group(address.ReplaceAllLiteralString(Display(message), "#"))
}
