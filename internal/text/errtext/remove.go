package errtext

import (
	"regexp"
	"slices"
	"strings"
)

// minPart is the shortest word that is recognized within another one, in bytes.
const minPart = 3

var (
	word = regexp.MustCompile(`[\pL\pN\pM]+`)
	// token is a word, or a character that is escaped as in JSON, Go, a URL or HTML.
	token = regexp.MustCompile(`\\+u[[:xdigit:]]{4}|\\+x[[:xdigit:]]{2}|%[[:xdigit:]]{2}|&#\w+;|[\pL\pN\pM]+`)
	// maskedRun is a value, such as an address, whose words were replaced one by one.
	maskedRun = regexp.MustCompile(`\[masked\](?:[-+_.@/ ]?\[masked\])+`)
)

// Remove replaces the words of values in a message with Masked. Comparing words finds
// a value also if it is truncated, escaped or in another case. It does not find a
// value that is encoded as a whole, for example in Base64.
func Remove(message string, values []string) string {
	words := word.FindAllString(strings.ToLower(strings.Join(values, " ")), -1)
	if len(words) == 0 {
		return message
	}
	status := Status(message)
	rest := token.ReplaceAllStringFunc(message[len(status):], func(t string) string {
		lower := strings.ToLower(t)
		overlaps := func(w string) bool {
			return w == lower || min(len(w), len(lower)) >= minPart && (strings.Contains(w, lower) || strings.Contains(lower, w))
		}
		if strings.ContainsAny(t, `\%&`) || slices.ContainsFunc(words, overlaps) {
			return Masked
		}
		return t
	})
	return status + maskedRun.ReplaceAllLiteralString(rest, Masked)
}
