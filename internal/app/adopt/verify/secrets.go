package verify

import (
	"bytes"
	"encoding/json"
	"strings"
	"unicode"

	"github.com/outrider-dev/outrider/internal/storekit/observed"
)

// minEmbedded is the length from which a masked value is also recognized as a part of a text.
const minEmbedded = 4

// secrets has the masked values of the observed rows, in the form that fold returns. A publisher
// can copy them to other columns, and to the names of targets.
type secrets map[string]bool

// secretsOf collects the values that the masking rules hide in some rows.
func (d display) secretsOf(rows []*history) secrets {
	if !d.masks() {
		return nil
	}
	s, hidden := secrets{}, map[string]bool{}
	for _, h := range rows {
		d.addMaskedFields(s, h.content.Record.Payload)
		for name, value := range h.content.Record.Headers {
			if d.hidesHeader(name) {
				s[fold(value)] = true
			}
		}
		for _, o := range []*observed.Row{h.before(), h.last} {
			for column, value := range o.Values {
				if _, known := hidden[column]; !known {
					hidden[column] = d.hides(column)
				}
				if hidden[column] {
					s[fold(value)] = true
				}
				if strings.HasPrefix(value, "{") {
					d.addMaskedFields(s, []byte(value))
				}
			}
		}
	}
	delete(s, "")
	return s
}

func (d display) addMaskedFields(s secrets, document []byte) {
	visible := scalarsOf([]byte(d.mask.Preview(document, 0).Text))
	for value, n := range scalarsOf(document) {
		if visible[value] < n {
			s[fold(value)] = true
		}
	}
}

// scalarsOf counts the strings and numbers of a JSON document, up to its first syntax error.
func scalarsOf(document []byte) map[string]int {
	found, decoder := map[string]int{}, json.NewDecoder(bytes.NewReader(document))
	decoder.UseNumber()
	for token, err := decoder.Token(); err == nil; token, err = decoder.Token() {
		switch value := token.(type) {
		case string:
			found[value]++
		case json.Number:
			found[value.String()]++
		}
	}
	return found
}

// appearIn reports whether a text contains a masked value.
func (s secrets) appearIn(text string) bool {
	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		if s[fold(word)] {
			return true
		}
	}
	text = fold(text)
	for value := range s {
		if len(value) >= minEmbedded && strings.Contains(text, value) {
			return true
		}
	}
	return s[text]
}

func isSeparator(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }

// fold removes letter case and punctuation, which the name of a target often changes.
func fold(text string) string {
	return strings.ToLower(strings.Join(strings.FieldsFunc(text, isSeparator), ""))
}
