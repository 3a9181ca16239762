package debezium

import (
	"math"
	"math/big"
	"strconv"
	"strings"
)

// binlogJSON converts MySQL's text form of a JSON value to the form that Debezium reads from the binary log.
func binlogJSON(text string) (string, error) {
	out := make([]byte, 0, len(text))
	for i := 0; i < len(text); {
		switch c := text[i]; {
		case c == ' ':
			i++
		case c == '"':
			out, i = appendBinlogString(out, text, i)
		case c == '-' || c >= '0' && c <= '9':
			rest := strings.TrimLeft(text[i:], "0123456789+-.eE")
			out, i = append(out, binlogNumber(text[i:len(text)-len(rest)])...), len(text)-len(rest)
		default:
			out, i = append(out, c), i+1
		}
	}
	return string(out), nil
}

// appendBinlogString copies the string that begins at start, and returns the position after it.
func appendBinlogString(out []byte, text string, start int) ([]byte, int) {
	out = append(out, '"')
	for i := start + 1; i < len(text); i++ {
		switch {
		case strings.HasPrefix(text[i:], `\u`) && i+6 <= len(text):
			out, i = append(append(out, `\u`...), strings.ToUpper(text[i+2:i+6])...), i+5
		case text[i] == '\\' && i+1 < len(text):
			out, i = append(out, text[i:i+2]...), i+1
		case text[i] == '"':
			return append(out, '"'), i + 1
		default:
			out = append(out, text[i])
		}
	}
	return out, len(text)
}

// binlogNumber prints a very large or small double with all its digits, as Java's BigDecimal does.
// A trailing zero shows that the number is a DECIMAL, which keeps its text.
func binlogNumber(text string) string {
	f, err := strconv.ParseFloat(text, 64)
	size := math.Abs(f)
	isDouble := strings.Contains(text, "e") || strings.Contains(text, ".") && (strings.HasSuffix(text, ".0") || !strings.HasSuffix(text, "0"))
	if err != nil || !isDouble || size == 0 || size >= 1e-3 && size < 1e7 {
		return text
	}
	const maxDigits = 1074 // of the exact value of a double
	return strings.TrimSuffix(strings.TrimRight(big.NewFloat(f).Text('f', maxDigits), "0"), ".")
}
