package sqldb

import (
	"strings"

	"github.com/outrider-dev/outrider"
)

// Conjuncts splits a user's condition at each AND that joins its outermost operands. It returns
// the whole text if the condition has another form.
func Conjuncts(kind outrider.Dialect, condition string) []string {
	var terms []string
	depth, start, between := 0, 0, false
	for at := 0; at < len(condition); {
		t, err := nextToken(kind, condition[at:])
		if err != nil {
			return []string{condition}
		}
		switch word := strings.ToLower(t.text); {
		case word == "(", word == "[", word == "case":
			depth++
		case word == ")", word == "]", word == "end":
			depth--
		case depth != 0:
		case word == "or", word == "xor", word == "|" && kind == outrider.MySQL:
			return []string{condition}
		case word == "between":
			between = true
		case word == "and" && between:
			between = false
		case word == "and":
			terms, start = append(terms, strings.TrimSpace(condition[start:at])), at+len(word)
		}
		at += len(t.text)
	}
	return append(terms, strings.TrimSpace(condition[start:]))
}
