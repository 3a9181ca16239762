package store

import (
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
)

// DecodeHeaders gives a record the headers of its row, for drivers: a JSON object of
// texts. Anything else that a row written by hand may hold is passed on as its JSON
// text, so that it stops nothing.
func DecodeHeaders(b []byte, rec *outrider.Record) {
	if len(b) == 0 {
		return
	}
	var texts map[string]string
	if json.Unmarshal(b, &texts) != nil {
		var raw map[string]json.RawMessage
		if json.Unmarshal(b, &raw) != nil {
			texts = map[string]string{"headers": string(b)}
		} else {
			texts = make(map[string]string, len(raw))
			for k, v := range raw {
				var s string
				if json.Unmarshal(v, &s) != nil {
					s = string(v)
				}
				texts[k] = s
			}
		}
	}
	if tp, ok := texts["traceparent"]; ok {
		rec.Traceparent = tp
		delete(texts, "traceparent")
	}
	if len(texts) > 0 {
		rec.Headers = texts
	}
}

// SameCommit reports whether b is a repetition of a, for drivers: who has lost the answer
// to a commit asks for it again.
func SameCommit(a, b CommitParams) bool {
	if len(a.Settle)+len(a.Start)+len(a.Unsent) == 0 {
		return false
	}
	return slices.Equal(a.Start, b.Start) && slices.Equal(a.Unsent, b.Unsent) && slices.EqualFunc(a.Settle, b.Settle, func(x, y Settlement) bool {
		return x.Claim == y.Claim && slices.Equal(x.Outcomes, y.Outcomes)
	})
}

// CutText keeps a message within MaxMessage, at a character's border, and free of what
// a database's text cannot hold. For drivers.
func CutText(s string) string {
	s = CleanText(s)
	if len(s) <= MaxMessage {
		return s
	}
	end := MaxMessage
	for !utf8.RuneStart(s[end]) {
		end--
	}
	return s[:end]
}

// CleanText frees a text of what a database's cannot hold. For drivers.
func CleanText(s string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(s, string(utf8.RuneError)), "\x00", string(utf8.RuneError))
}
