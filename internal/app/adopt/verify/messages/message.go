package messages

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/outrider-dev/outrider/internal/sinkkit/readback"
)

// expected is the message that the mapping produces for a row.
type expected struct {
	readback.Message
	row      *Row
	excluded bool // by the destination's match
	rejected *readback.RejectedError

	body  digest
	words map[string]bool // of the row's values

	// found is the publisher's message for the same row, or nil.
	found *observed
}

func newExpected(row *Row, m readback.Message, excluded bool, rejected *readback.RejectedError) *expected {
	e := &expected{Message: m, row: row, excluded: excluded, rejected: rejected, body: digestOf(m.Body), words: map[string]bool{}}
	r := &row.Record
	addWords(e.words, r.ID, r.Row, r.Key, r.AggregateID, r.Type, string(r.Payload))
	for _, value := range row.Columns {
		addWords(e.words, value)
	}
	return e
}

// sendable reports whether the relay would send the message.
func (e *expected) sendable() bool { return !e.excluded && e.rejected == nil }

// observed is a message on the broker.
type observed struct {
	readback.Message
	body  digest
	words []string // see sharedWords
	// arrival increases with the position in a partition or stream.
	arrival int
	// taken means that the message has been assigned to a row.
	taken bool
	// repeats means that it has the target, key and body of some row's message. It is therefore
	// no evidence about a row with another key or body.
	repeats bool
}

// sharedWords measures how many of a row's words the message contains.
func (o *observed) sharedWords(row map[string]bool) (n int) {
	if o.words == nil {
		words := map[string]bool{}
		addWords(words, string(o.Key), string(o.Body))
		for _, h := range o.Headers {
			addWords(words, h.Value)
		}
		for word := range words {
			o.words = append(o.words, word)
		}
	}
	for _, word := range o.words {
		if row[word] {
			n++
		}
	}
	return n
}

// maxWords limits the words that are kept of one message or row.
const maxWords = 100

func addWords(words map[string]bool, texts ...string) {
	for _, text := range texts {
		for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
			if len(words) >= maxWords {
				return
			}
			words[word] = true
		}
	}
}

// header returns the last header of a name, which is the one that most consumers read.
func header(m *readback.Message, name string) (readback.Header, bool) {
	for _, h := range slices.Backward(m.Headers) {
		if h.Name == name {
			return h, true
		}
	}
	return readback.Header{}, false
}

// digest is the same for bodies that are identical, or equal as JSON.
type digest [sha256.Size]byte

func digestOf(body []byte) digest {
	if body == nil {
		return digest{}
	}
	if value, ok := decodeJSON(body); ok {
		if canonical, err := json.Marshal(normalizeNumbers(value)); err == nil {
			body = canonical
		}
	}
	return sha256.Sum256(body)
}

func decodeJSON(text []byte) (value any, ok bool) {
	if !json.Valid(text) {
		return nil, false
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return value, decoder.Decode(&value) == nil
}

// hugeExponent matches numbers whose expansion could use much memory.
var hugeExponent = regexp.MustCompile(`[eE][-+]?\d{4}`)

// normalizeNumbers gives equal numbers, such as 1.50 and 15e-1, one spelling. It does not round.
func normalizeNumbers(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for name, member := range v {
			v[name] = normalizeNumbers(member)
		}
	case []any:
		for i, element := range v {
			v[i] = normalizeNumbers(element)
		}
	case json.Number:
		if !strings.ContainsAny(string(v), ".eE") || hugeExponent.MatchString(string(v)) {
			return v
		}
		if number, ok := new(big.Rat).SetString(string(v)); ok {
			digits, _ := number.FloatPrec()
			return json.Number(number.FloatString(digits))
		}
	}
	return value
}

// maxDepth limits how deep in a JSON document the publisher's values are searched.
const maxDepth = 3

// visitMembers calls visit for each member of a JSON object and of the objects in it.
// The text of a string is its content, and that of any other value is its JSON.
func visitMembers(document []byte, parent []string, visit func(path []string, text []byte)) {
	var members map[string]json.RawMessage
	if len(parent) == maxDepth || !bytes.HasPrefix(bytes.TrimSpace(document), []byte("{")) || json.Unmarshal(document, &members) != nil {
		return
	}
	for name, value := range members {
		path := append(slices.Clip(parent), name)
		var text string
		switch {
		case string(value) == "null":
		case json.Unmarshal(value, &text) == nil:
			visit(path, []byte(text))
		default:
			visit(path, value)
			visitMembers(value, path, visit)
		}
	}
}
