package state

import (
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// The limits of a result in a JSON column.
const (
	maxJSONKey    = 1<<16 - 1
	maxJSONNumber = 300 // characters
)

// jsonEscape matches an escape sequence or a surrogate pair. Its group is \u0000 or a lone surrogate.
var jsonEscape = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|(\\u0000|\\ud[89a-f]..)|\\.`)

func jsonResult(m *mapping.Mapping, text string) string {
	if len(text) > maxResultBytes || isStorableJSON(text, maxJSONDepth(m.Kind(), m.Columns[m.Result])) {
		return text
	}
	return jsonString(store.CleanText(text))
}

// StoredText returns the message or result that was read from a column, without the quotes of a JSON string.
func StoredText(m *mapping.Mapping, column, stored string) string {
	var text string
	if c := m.Columns[column]; c == nil || !c.IsJSON() || json.Unmarshal([]byte(stored), &text) != nil {
		return stored
	}
	return text
}

func jsonString(text string) string {
	var quoted strings.Builder
	encoder := json.NewEncoder(&quoted)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) //nolint:errchkjson // a string cannot fail
	return strings.TrimSuffix(quoted.String(), "\n")
}

func maxJSONDepth(kind outrider.Dialect, c *sqldb.Column) int {
	switch {
	case kind != outrider.MySQL:
		return 1000
	case c.Type == "json":
		return 100
	}
	return 31 // MariaDB
}

// isStorableJSON reports whether a text is valid JSON, and has nothing that a database refuses.
func isStorableJSON(text string, maxDepth int) bool {
	if !utf8.ValidString(text) || !json.Valid([]byte(text)) {
		return false
	}
	for _, escape := range jsonEscape.FindAllStringSubmatch(text, -1) {
		if escape[1] != "" {
			return false
		}
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	for depth := 0; depth <= maxDepth; {
		token, err := decoder.Token()
		switch token := token.(type) {
		case json.Delim:
			if token == '[' || token == '{' {
				depth++
			} else {
				depth--
			}
		case json.Number:
			if !isStorableNumber(string(token)) {
				return false
			}
		case string:
			if len(token) > maxJSONKey && strings.HasPrefix(strings.TrimSpace(text[decoder.InputOffset():]), ":") {
				return false
			}
		}
		if err != nil {
			return errors.Is(err, io.EOF)
		}
	}
	return false
}

// isStorableNumber reports whether a JSON number suits both MySQL's double and PostgreSQL's numeric.
func isStorableNumber(number string) bool {
	_, digits, _ := strings.Cut(strings.ToLower(number), "e")
	exponent, _ := strconv.Atoi(digits) // 0 without one, and an extreme value after an overflow
	_, err := strconv.ParseFloat(number, 64)
	return err == nil && len(number) <= maxJSONNumber && exponent >= -999 && exponent <= 308
}
