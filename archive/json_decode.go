package archive

import (
	"encoding/base64"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/archive/internal/record"
	"github.com/outrider-dev/outrider/store"
)

// lineDecoder is the fast path of readJSON. It accepts only the layout that lineEncoder writes.
type lineDecoder struct {
	rest string // of the line; empty after a mismatch
	ok   bool

	// Consecutive events with the same states share their map.
	statesText string
	states     map[string]store.State
	columns    int // in the previous event
}

// decode returns false if the line needs a general JSON decoder.
func (d *lineDecoder) decode(line string) (e store.Retained, ok bool) {
	d.rest, d.ok = line, utf8.ValidString(line)
	r := &e.Record
	r.ID = d.required(`{"id":`)
	r.Row = d.required(`,"row_id":`)
	r.AggregateType = d.required(`,"aggregate_type":`)
	r.AggregateID = d.required(`,"aggregate_id":`)
	r.Type = d.required(`,"type":`)
	r.Key = d.optional(`,"key":`)
	r.Unordered = d.skip(`,"unordered":true`)
	r.ContentType = d.optional(`,"content_type":`)
	r.Traceparent = d.optional(`,"traceparent":`)
	r.Headers = decodeMap(d, `,"headers":{`, 0, d.text)
	e.States = d.sharedStates()
	e.Deliveries = decodeMap(d, `,"deliveries":{`, 0, func() store.Delivery { return store.Delivery(d.text()) })
	e.Columns = decodeMap(d, `,"columns":{`, d.columns, d.nullable)
	d.columns = len(e.Columns)
	r.Lane = int(d.number(`,"lane":`))
	r.Sequence.Page = d.number(`,"sequence_page":`)
	r.Sequence.Pos = d.number(`,"sequence_pos":`)
	r.Attempts = int(d.number(`,"attempts":`))
	r.Starts = int(d.number(`,"starts":`))
	r.Waited = time.Duration(d.number(`,"waited_ns":`))
	r.CreatedAt = d.time(`,"created_at":`)
	r.AvailableAt = d.time(`,"available_at":`)
	r.Payload = d.payload()
	return e, d.ok && d.rest == "}"
}

func (d *lineDecoder) expect(condition bool) {
	if !condition {
		d.rest, d.ok = "", false
	}
}

func (d *lineDecoder) skip(prefix string) (found bool) {
	d.rest, found = strings.CutPrefix(d.rest, prefix)
	return found
}

func (d *lineDecoder) required(prefix string) string {
	d.expect(d.skip(prefix))
	return d.text()
}

func (d *lineDecoder) optional(prefix string) string {
	if !d.skip(prefix) {
		return ""
	}
	return d.text()
}

func (d *lineDecoder) nullable() *string {
	if d.skip("null") {
		return nil
	}
	return new(d.text())
}

func (d *lineDecoder) state() store.State {
	state, final := record.FinalStates[d.text()]
	d.expect(final)
	return state
}

func (d *lineDecoder) sharedStates() map[string]store.State {
	if d.states == nil || !d.skip(d.statesText) {
		start := d.rest
		d.states = decodeMap(d, `,"states":{`, 0, d.state)
		d.statesText = start[:len(start)-len(d.rest)]
		if !d.ok {
			d.states = nil
		}
	}
	return d.states
}

func (d *lineDecoder) number(prefix string) int64 {
	if !d.skip(prefix) {
		return 0
	}
	digits := d.rest[:max(0, strings.IndexAny(d.rest, ",}"))]
	n, err := strconv.ParseInt(digits, 10, 64)
	d.expect(err == nil && d.skip(strconv.FormatInt(n, 10))) // ParseInt accepts more than JSON does
	return n
}

func (d *lineDecoder) time(prefix string) time.Time {
	t, err := record.ParseTime(d.optional(prefix))
	d.expect(err == nil)
	return t
}

func (d *lineDecoder) payload() []byte {
	if d.skip(`,"payload":"`) {
		return d.unescape(make([]byte, 0, len(d.rest)))
	}
	if !d.skip(`,"payload_base64":`) {
		return nil
	}
	payload, err := base64.StdEncoding.DecodeString(d.text())
	d.expect(err == nil)
	return payload
}

func decodeMap[V any](d *lineDecoder, prefix string, size int, value func() V) map[string]V {
	if !d.skip(prefix) {
		return nil
	}
	m := make(map[string]V, size)
	for more := true; more; more = d.skip(",") {
		key := d.text()
		d.expect(d.skip(":"))
		m[key] = value()
	}
	d.expect(d.skip("}"))
	return m
}

// text reads a string. Unless it has escapes, the result is a part of the line.
func (d *lineDecoder) text() string {
	d.expect(d.skip(`"`))
	s, n := d.rest, 0
	for n < len(s) && (literal[s[n]] || s[n] >= utf8.RuneSelf) {
		n++
	}
	if d.rest = s[n:]; d.skip(`"`) {
		return s[:n]
	}
	return string(d.unescape([]byte(s[:n])))
}

// shortUnescapes is the inverse of shortEscapes.
var shortUnescapes = [256]byte{'"': '"', '\\': '\\', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// unescape appends the rest of a string to b, and skips its closing quote.
func (d *lineDecoder) unescape(b []byte) []byte {
	s := d.rest
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case literal[c] || c >= utf8.RuneSelf:
			b = append(b, c)
		case c == '"':
			d.rest = s[i+1:]
			return b
		case c == '\\' && i+1 < len(s) && shortUnescapes[s[i+1]] != 0:
			i++
			b = append(b, shortUnescapes[s[i]])
		default:
			r, ok := unicodeEscape(s[i:])
			if d.expect(ok); !ok {
				return nil
			}
			b = utf8.AppendRune(b, r)
			i += unicodeEscapeLength - 1
		}
	}
	d.expect(false)
	return nil
}

const unicodeEscapeLength = len(`\u0000`)

// unicodeEscape reads an escape at the start of s. It rejects surrogates.
func unicodeEscape(s string) (rune, bool) {
	if len(s) < unicodeEscapeLength || !strings.HasPrefix(s, `\u`) {
		return 0, false
	}
	code, err := strconv.ParseUint(s[2:unicodeEscapeLength], 16, 16)
	return rune(code), err == nil && !utf16.IsSurrogate(rune(code))
}
