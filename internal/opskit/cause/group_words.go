package cause

import (
	"bytes"
	"net/http"
	"slices"
	"strconv"
	"unicode/utf8"
)

// wordContext is the text that precedes a word of an error. It decides whether the word is a code or a variable.
type wordContext struct {
	before, word []byte // the two previous words
	gap          int    // the bytes since word, apart from white space, quotes and backslashes
	last         byte   // the last of those
}

func (c *wordContext) skip(b byte) {
	if b > ' ' && b != '"' && b != '\'' && b != '\\' {
		c.gap, c.last = c.gap+1, b
	}
}

// assigned reports whether the next word is the value of the previous one, as in "code": 7 or code=7.
func (c *wordContext) assigned() bool { return c.gap == 1 && (c.last == ':' || c.last == '=') }

// introduced also accepts "code 7", "code (7)" and <Code>7</Code>.
func (c *wordContext) introduced() bool {
	return c.gap == 0 || c.assigned() || c.gap <= 2 && (c.last == '(' || c.last == '[' || c.last == '>')
}

// next examines the word with which text begins. It has n bytes, of which all but the first kept
// are variable. mark reports a code or the name of an exception.
func (c *wordContext) next(text []byte) (n, kept int, mark bool) {
	n = wordLength(text)
	word, rest := text[:n], text[n:]
	if c.namesRequestID() {
		return tokenLength(text, "_-+/=.:|"), 0, false
	}
	if len(rest) > 0 && (rest[0] == '@' || rest[0] == '.' || rest[0] == '+') {
		if local := tokenLength(text, "_-+."); local+1 < len(text) && text[local] == '@' && isAlphanumeric(text[local+1]) {
			return local + 1 + tokenLength(text[local+1:], "-."), 0, false
		}
	}
	switch digits := countDigits(word); {
	case isUpper(word[0]) && endsWithAny(word, "Error", "Exception"):
		return n, n, true
	case c.namesCode() && digits <= maxCodeDigits && (digits < n || !isQuantity(rest)):
		return n, n, digits > 0 || c.assigned()
	case digits == n && c.precedesCode(word, rest), digits > 0 && isSymbolicCode(word, digits):
		return n, n, true
	case digits == 0 && !looksRandom(word):
		return n, n, false
	}
	return n, fixedPrefix(word), false
}

const (
	// maxCodeDigits separates codes from phone numbers, times and IDs.
	maxCodeDigits = 7
	// maxAddressBytes bounds the search for the end of an ID or an email address.
	maxAddressBytes = 200
)

// wordLength includes a decimal point, so that 1.5s and 20ms are each one word.
func wordLength(text []byte) (n int) {
	for n < len(text) && (isAlphanumeric(text[n]) || text[n] == '_' || text[n] == '-' ||
		text[n] == '.' && isDigit(text[n-1]) && n+1 < len(text) && isDigit(text[n+1])) {
		n++
	}
	return n
}

// tokenLength is the length of a run of letters, digits and inner symbols, without a final period or colon.
func tokenLength(text []byte, inner string) (n int) {
	for n < min(len(text), maxAddressBytes) && (isAlphanumeric(text[n]) || bytes.IndexByte([]byte(inner), text[n]) >= 0) {
		n++
	}
	return len(bytes.TrimRight(text[:n], ".:"))
}

// namesRequestID matches "requestId":, Request ID:, x-amz-id-2= and <RequestId>. Other fields named id can be error codes.
func (c *wordContext) namesRequestID() bool {
	if !c.assigned() && (c.gap != 1 || c.last != '>') {
		return false
	}
	owner, found := cutSuffixFold(c.word, "id")
	if !found {
		return equalsAny(c.word, "x-amz-id-2", "cf-ray", "traceparent")
	}
	if owner = bytes.TrimRight(owner, "_-"); len(owner) == 0 {
		owner = c.before
	}
	return endsWithAnyFold(owner, "request", "req", "trace", "span", "correlation", "ray", "transaction", "message", "host", "debug", "activity")
}

func (c *wordContext) namesCode() bool {
	if !c.introduced() || !endsWithAnyFold(c.word, "code", "status", "errno", "sqlstate") {
		return false
	}
	owner, isCode := cutSuffixFold(c.word, "code")
	if owner = bytes.TrimRight(owner, "_-"); len(owner) == 0 {
		owner = c.before
	}
	return !isCode || !endsWithAnyFold(owner, "zip", "post", "postal", "area", "bar", "coupon", "promo", "discount", "product", "verification", "de", "en")
}

// koreanCodeLabels mean "error code", "status code" and "response code".
var koreanCodeLabels = []string{"오류 코드", "오류코드", "에러 코드", "에러코드", "상태 코드", "상태코드", "응답 코드", "응답코드"}

// koreanCodeLabel returns the length of the label with which text begins, or 0.
func koreanCodeLabel(text []byte) int {
	if text[0] < utf8.RuneSelf {
		return 0
	}
	for _, label := range koreanCodeLabels {
		if bytes.HasPrefix(text, []byte(label)) {
			return len(label)
		}
	}
	return 0
}

// precedesCode recognizes a number that no field names as a code, as in "returned 404", "Error 1062" or "401 Unauthorized".
func (c *wordContext) precedesCode(number, rest []byte) bool {
	if len(number) < 3 || len(number) > maxCodeDigits || isQuantity(rest) {
		return false
	}
	if c.introduced() && equalsAny(c.word, "error") {
		return true
	}
	if len(number) > 3 || number[0] < '1' || number[0] > '5' {
		return false
	}
	if c.introduced() && (equalsAny(c.word, "returned", "http", "responded", "response", "received", "got") ||
		equalsAny(c.word, "with") && equalsAny(c.before, "failed", "responded") || equalsAny(c.before, "http") && isDigit(c.word[0])) {
		return true
	}
	code, _ := strconv.Atoi(string(number))
	phrase, after := http.StatusText(code), bytes.TrimLeft(rest, " ")
	if phrase != "" && len(after) >= len(phrase) && string(after[:len(phrase)]) == phrase {
		return true
	}
	if code < http.StatusBadRequest || len(after) == 0 {
		return false
	}
	if c.last == '(' || c.last == '[' {
		return phrase != "" && (rest[0] == ')' || rest[0] == ']')
	}
	begins := c.word == nil || c.last == ':'
	return begins && rest[0] == ' ' && (isUpper(after[0]) || isDigit(after[0]) || after[0] == '{' || after[0] == ':')
}

// isQuantity reports whether a unit follows a number.
func isQuantity(rest []byte) bool {
	rest, spaced := bytes.CutPrefix(rest, []byte(" "))
	return spaced && len(rest) > 0 && isAlphanumeric(rest[0]) && equalsAny(rest[:wordLength(rest)], "ms", "s", "seconds", "milliseconds", "bytes", "items", "rows")
}

// isSymbolicCode matches codes such as ORA-00001, E11000 and Http404.
func isSymbolicCode(word []byte, digits int) bool {
	name := bytes.TrimRight(word, "0123456789")
	return digits >= 3 && digits <= maxCodeDigits && len(word)-len(name) == digits && len(name) > 0 && isUpper(name[0]) &&
		equalsAny(bytes.TrimRight(name, "_-"), "e", "err", "error", "ora", "aadsts", "http")
}

// looksRandom recognizes IDs without a digit, such as req_QzTw.
func looksRandom(word []byte) bool {
	const minHex, minMixed = 8, 16
	if i := bytes.IndexByte(word, '_'); i > 0 && !hasUpper(word[:i]) && hasUpper(word[i:]) {
		return true
	}
	if len(word) < minHex {
		return false
	}
	upper, lower := 0, 0
	for _, b := range word {
		if isUpper(b) {
			upper++
		} else if b >= 'a' {
			lower++
		}
	}
	return isHex(word) || len(word) >= minMixed && 3*upper >= len(word) && 4*lower >= len(word)
}

// fixedPrefix returns the length of the lowercase words that begin an ID or a name, as in req_7Xk or orders-v2.
func fixedPrefix(word []byte) (n int) {
	const minLetters = 3
	for {
		i := bytes.IndexAny(word[n:], "_-")
		if i < minLetters {
			return n
		}
		if part := word[n : n+i]; hasUpper(part) || countDigits(part) > 0 || isHex(part) {
			return n
		}
		if n += i + 1; word[n-1] == '_' { // what follows can be random letters
			return n
		}
	}
}

func isDigit(b byte) bool        { return '0' <= b && b <= '9' }
func isUpper(b byte) bool        { return 'A' <= b && b <= 'Z' }
func isAlphanumeric(b byte) bool { return isDigit(b) || isUpper(b) || 'a' <= b && b <= 'z' }

func isHex(word []byte) bool { return len(bytes.TrimLeft(word, "0123456789abcdefABCDEF")) == 0 }

func hasUpper(word []byte) bool { return slices.ContainsFunc(word, isUpper) }

func countDigits(word []byte) (n int) {
	for _, b := range word {
		if isDigit(b) {
			n++
		}
	}
	return n
}

// cutSuffixFold takes a suffix in lower case.
func cutSuffixFold(word []byte, suffix string) (before []byte, found bool) {
	at := len(word) - len(suffix)
	if at < 0 {
		return word, false
	}
	for i, b := range word[at:] {
		if isUpper(b) {
			b += 'a' - 'A'
		}
		if b != suffix[i] {
			return word, false
		}
	}
	return word[:at], true
}

func endsWithAnyFold(word []byte, suffixes ...string) bool {
	return slices.ContainsFunc(suffixes, func(s string) bool { _, found := cutSuffixFold(word, s); return found })
}

func equalsAny(word []byte, names ...string) bool {
	return slices.ContainsFunc(names, func(s string) bool { return len(s) == len(word) && endsWithAnyFold(word, s) })
}

func endsWithAny(word []byte, suffixes ...string) bool {
	return slices.ContainsFunc(suffixes, func(s string) bool { return len(word) >= len(s) && string(word[len(word)-len(s):]) == s })
}
