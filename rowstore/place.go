package rowstore

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// place is where a row stands: what puts a key's events in order, and the row's own
// id behind it. Places compare as their rows are to be sent, and "" is before all.
type place string

// last is behind all places.
var last = place(strings.Repeat("\xff", 64))

// value is one of an id or an order, as a query gives it.
type value struct {
	class
	number int64
	over   uint64 // the number, where it is beyond that
	bytes  []byte
}

// Scan implements sql.Scanner.
func (v *value) Scan(src any) error {
	v.number, v.over, v.bytes = 0, 0, v.bytes[:0]
	switch x := src.(type) {
	case nil: // in front of all others
		v.number = math.MinInt64
	case int64:
		v.number = x
		v.bytes = strconv.AppendInt(v.bytes, x, 10)
	case uint64:
		return v.read(strconv.AppendUint(nil, x, 10))
	case []byte:
		return v.read(x)
	case string:
		return v.read([]byte(x))
	default:
		return fmt.Errorf("a value of type %T cannot be used as an id", src)
	}
	return nil
}

func (v *value) read(b []byte) (err error) {
	v.bytes = append(v.bytes, b...)
	if v.class == integer {
		if v.number, err = strconv.ParseInt(string(b), 10, 64); errors.Is(err, strconv.ErrRange) { // MySQL has some without a sign
			v.over, err = strconv.ParseUint(string(b), 10, 64)
		}
	}
	return err
}

// add puts the value behind what stands before it. All but the last have an end.
func (v *value) add(p []byte, isLast bool) []byte {
	switch {
	case v.over > 0 && isLast: // behind all others; number is the greatest of them
		p = binary.BigEndian.AppendUint64(p, math.MaxUint64)
		return binary.BigEndian.AppendUint64(p, v.over)
	case v.class == integer:
		return binary.BigEndian.AppendUint64(p, uint64(v.number)^1<<63)
	case isLast:
		return append(p, v.bytes...)
	}
	for _, c := range v.bytes {
		if p = append(p, c); c == 0 {
			p = append(p, 0xff)
		}
	}
	return append(p, 0, 1)
}

// cut takes a value off a place.
func cut(c class, p string) (v value, rest string) {
	v.class = c
	if c == integer {
		v.number = int64(binary.BigEndian.Uint64([]byte(p[:8])) ^ 1<<63)
		return v, p[8:]
	}
	end := strings.Index(p, "\x00\x01")
	return v, p[end+2:]
}

// idOf is the id at the end of a place, as an argument of a query.
func (e *events) idOf(p place) any {
	rest := string(p)
	for _, o := range e.order {
		_, rest = cut(placeClass(o.class), rest)
	}
	switch e.id.class {
	case integer:
		if len(rest) > 8 {
			return binary.BigEndian.Uint64([]byte(rest[8:]))
		}
		v, _ := cut(integer, rest)
		return v.number
	case binaries:
		return []byte(rest)
	}
	return rest
}

// idText is an id as people see it.
func idText(id any) string {
	switch x := id.(type) {
	case int64:
		return strconv.FormatInt(x, 10)
	case uint64:
		return strconv.FormatUint(x, 10)
	case []byte:
		if len(x) == 16 {
			return uuidText(x)
		}
		return hex.EncodeToString(x)
	case string:
		return x
	}
	return ""
}

func uuidText(b []byte) string {
	text := hex.AppendEncode(make([]byte, 0, 36), b[:4])
	for _, group := range [][]byte{b[4:6], b[6:8], b[8:10], b[10:]} {
		text = hex.AppendEncode(append(text, '-'), group)
	}
	return string(text)
}

// parseID reads an id that people give. false: it is none of this table.
func (e *events) parseID(text string) (any, bool) { return e.parseAs(e.id, text) }

// parseAs converts a text to a query argument of a column's type.
func (e *events) parseAs(c *Column, text string) (any, bool) {
	switch c.class {
	case integer:
		return e.parseNumber(text)
	case binaries:
		if id, err := outrider.ParseID(text); err == nil {
			text = strings.ReplaceAll(id, "-", "")
		}
		b, err := hex.DecodeString(text)
		return b, err == nil && text != ""
	case uuids:
		id, err := outrider.ParseID(text)
		return id, err == nil
	}
	return text, text != ""
}

func (e *events) parseNumber(text string) (any, bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	if errors.Is(err, strconv.ErrRange) && e.kind == outrider.MySQL {
		n, err := strconv.ParseUint(text, 10, 64)
		return n, err == nil
	}
	return n, err == nil
}
