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
	if len(message) > maxDetailBytes {
		return strings.ToValidUTF8(message[:maxDetailBytes], "") + "…"
	}
	return message
}

// identifier matches an HTTP status, which it captures, a URL, an email address, a word with a
// digit, and an ID such as req_aBcD.
var identifier = regexp.MustCompile(`((?i:returned|status|code|http)\W{1,3}[1-5]\d\d\b)|\w+://[^\s"']+|[\w.+-]+@[\w.-]+|` +
	`[\w-]*\d(?:[\w-]|\.\d)*|\b[a-z]+[_-][a-z]*[A-Z][\w-]*`)

// Pattern is equal for the errors of tasks that differ only in numbers, IDs and addresses.
// It ignores the end of a long error, because IDs shift the point at which a column truncates it.
func Pattern(message string) string {
	pattern := strings.Join(strings.Fields(identifier.ReplaceAllString(Display(message), "$1#")), " ")
	return pattern[:min(len(pattern), maxSummaryBytes)]
}
