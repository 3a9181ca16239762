package archive

import (
	"encoding/base64"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/archive/internal/record"
	"github.com/outrider-dev/outrider/store"
)

// lineEncoder is the fast path of WriteJSON. It produces the same bytes as encoding/json
// does for a jsonEvent, without reflection or allocation.
type lineEncoder struct {
	line    []byte
	ok      bool
	headers sortedMap[string]
	states  sortedMap[store.State]
	columns sortedMap[*string]

	deliveries sortedMap[store.Delivery]
}

// encode returns a line that is valid until the next call. It returns false for an event
// that needs percent-encoding or is not finished.
func (c *lineEncoder) encode(e *store.Retained) ([]byte, bool) {
	r := &e.Record
	c.line, c.ok = c.line[:0], true
	c.required(`{"id":`, r.ID)
	c.required(`,"row_id":`, r.Row)
	c.required(`,"aggregate_type":`, r.AggregateType)
	c.required(`,"aggregate_id":`, r.AggregateID)
	c.required(`,"type":`, r.Type)
	c.optional(`,"key":`, r.Key)
	if r.Unordered {
		c.raw(`,"unordered":true`)
	}
	c.optional(`,"content_type":`, r.ContentType)
	c.optional(`,"traceparent":`, r.Traceparent)
	encodeMap(c, `,"headers":{`, &c.headers, r.Headers, c.text)
	encodeMap(c, `,"states":{`, &c.states, e.States, c.state)
	encodeMap(c, `,"deliveries":{`, &c.deliveries, e.Deliveries, func(d store.Delivery) { c.text(string(d)) })
	encodeMap(c, `,"columns":{`, &c.columns, e.Columns, c.nullable)
	c.number(`,"lane":`, int64(r.Lane))
	c.number(`,"sequence_page":`, r.Sequence.Page)
	c.number(`,"sequence_pos":`, r.Sequence.Pos)
	c.number(`,"attempts":`, int64(r.Attempts))
	c.number(`,"starts":`, int64(r.Starts))
	c.number(`,"waited_ns":`, int64(r.Waited))
	c.time(`,"created_at":"`, r.CreatedAt)
	c.time(`,"available_at":"`, r.AvailableAt)
	c.payload(r.Payload)
	c.raw("}\n")
	return c.line, c.ok
}

func (c *lineEncoder) raw(s string) { c.line = append(c.line, s...) }

func (c *lineEncoder) text(s string) {
	var ok bool
	c.line, ok = appendQuoted(c.line, s)
	c.ok = c.ok && ok
}

func (c *lineEncoder) required(prefix, s string) {
	c.raw(prefix)
	c.text(s)
}

func (c *lineEncoder) optional(prefix, s string) {
	if s != "" {
		c.required(prefix, s)
	}
}

func (c *lineEncoder) nullable(s *string) {
	if s == nil {
		c.raw("null")
	} else {
		c.text(*s)
	}
}

func (c *lineEncoder) state(s store.State) {
	_, final := record.FinalStates[s.String()]
	c.ok = c.ok && final
	c.text(s.String())
}

func (c *lineEncoder) number(prefix string, n int64) {
	if n != 0 {
		c.line = strconv.AppendInt(append(c.line, prefix...), n, 10)
	}
}

func (c *lineEncoder) time(prefix string, t time.Time) {
	if !t.IsZero() {
		c.line = append(record.AppendTime(append(c.line, prefix...), t), '"')
	}
}

func (c *lineEncoder) payload(p []byte) {
	if p == nil {
		return
	}
	if line, ok := appendQuoted(append(c.line, `,"payload":`...), p); ok {
		c.line = line
		return
	}
	c.line = append(base64.StdEncoding.AppendEncode(append(c.line, `,"payload_base64":"`...), p), '"')
}

func encodeMap[V any](c *lineEncoder, prefix string, sorted *sortedMap[V], m map[string]V, value func(V)) {
	if len(m) == 0 {
		return
	}
	sorted.load(m)
	for i, key := range sorted.keys {
		c.required(prefix, key)
		c.raw(":")
		value(sorted.values[i])
		prefix = ","
	}
	c.raw("}")
}

// literal marks the ASCII characters that stand for themselves in a JSON string.
var literal = func() (set [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		set[c] = c != '"' && c != '\\'
	}
	return set
}()

// shortEscapes has the character that follows the backslash in a two-character escape.
var shortEscapes = [256]byte{'"': '"', '\\': '\\', '\b': 'b', '\f': 'f', '\n': 'n', '\r': 'r', '\t': 't'}

// appendQuoted appends a JSON string. It returns false unless isText is true for s.
func appendQuoted[T string | []byte](b []byte, s T) ([]byte, bool) {
	const hex = "0123456789abcdef"
	b = append(slices.Grow(b, len(s)+2), '"')
	for i := 0; i < len(s); i++ {
		c := s[i]
		if literal[c] {
			b = append(b, c)
			continue
		}
		if short := shortEscapes[c]; short != 0 {
			b = append(b, '\\', short)
			continue
		}
		r, size := utf8.DecodeRuneInString(string(s[i:min(i+utf8.UTFMax, len(s))]))
		switch {
		case r == 0 || r == utf8.RuneError && size == 1:
			return b, false
		case r < ' ' || r == '\u2028' || r == '\u2029':
			b = append(b, '\\', 'u', hex[r>>12], hex[r>>8&15], hex[r>>4&15], hex[r&15])
		default:
			b = append(b, s[i:i+size]...)
		}
		i += size - 1
	}
	return append(b, '"'), true
}
