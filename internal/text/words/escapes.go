package words

import (
	"encoding/json"
	"regexp"
	"strings"
	"unicode"
)

// jsonEscape matches a surrogate pair, or else any one escape sequence, so that the u after an escaped backslash starts none.
var jsonEscape = regexp.MustCompile(`\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}|\\u[[:xdigit:]]{4}|\\.`)

// Unescape makes JSON text readable by replacing escapes such as \uae40 with their characters.
// The result denotes the same value. ASCII and invisible characters stay escaped.
func Unescape(text string) string {
	if !strings.Contains(text, `\u`) {
		return text
	}
	return jsonEscape.ReplaceAllStringFunc(text, func(escape string) string {
		var char string
		hidden := func(r rune) bool { return r <= unicode.MaxASCII || r == unicode.ReplacementChar || !unicode.IsPrint(r) }
		if json.Unmarshal([]byte(`"`+escape+`"`), &char) != nil || strings.ContainsFunc(char, hidden) {
			return escape
		}
		return char
	})
}
