package config

import (
	"regexp"
	"strings"

	"github.com/goccy/go-yaml/token"
)

var (
	numberStart = regexp.MustCompile(`^\d[\d,]*$`)
	numberRest  = regexp.MustCompile(`^\d`)
)

// joinNumbers keeps a value such as that of {estimate: 1,500} in one piece, so that its key can report
// the separator. YAML would read 500 as another key, which has no value.
func joinNumbers(tokens token.Tokens) (joined token.Tokens) {
	var open []token.Type
	for i := 0; i < len(tokens); i++ {
		t := tokens[i]
		switch t.Type {
		case token.MappingStartType, token.SequenceStartType:
			open = append(open, t.Type)
		case token.MappingEndType, token.SequenceEndType:
			open = open[:max(0, len(open)-1)]
		default:
		}
		isValue := len(open) > 0 && open[len(open)-1] == token.MappingStartType && i > 0 && tokens[i-1].Type == token.MappingValueType
		for n := 0; isValue && n < maxSeparators && numberStart.MatchString(t.Value) && continuesNumber(tokens[i+1:]); n, i = n+1, i+2 {
			t.Type, t.Value = token.StringType, t.Value+","+tokens[i+2].Value
		}
		joined.Add(t)
	}
	return joined
}

// maxSeparators is enough for the largest amount.
const maxSeparators = 6

// continuesNumber reports whether tokens begin with a comma that a digit follows at once, and not with a key.
func continuesNumber(tokens token.Tokens) bool {
	return len(tokens) > 2 && tokens[0].Type == token.CollectEntryType && numberRest.MatchString(tokens[1].Origin) &&
		strings.HasPrefix(tokens[1].Origin, tokens[1].Value) && tokens[2].Type != token.MappingValueType
}
