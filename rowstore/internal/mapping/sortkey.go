package mapping

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// SortKey identifies a row and gives its position: it encodes the order columns and then the ID.
// Sort keys compare as bytes in the order of delivery, and "" precedes all. They are stored in the
// delivery state tables, so the encoding must not change.
type SortKey string

// MaxSortKey follows the sort key of every row.
var MaxSortKey = SortKey(strings.Repeat("\xff", 64))

// textEnd ends a text that is not the last part of a sort key. A zero byte in it is escaped as 00 ff.
const textEnd = "\x00\x01"

// numericKeyPart reports whether a column is encoded as a number, instead of as its bytes.
func numericKeyPart(c *sqldb.Column) bool { return c.Class == sqldb.Integer || c.Class.IsTime() }

// keyPart scans one column of a sort key.
type keyPart struct {
	numeric  bool
	number   int64
	unsigned uint64 // the number, if it exceeds int64
	bytes    []byte
}

// Scan implements sql.Scanner.
func (p *keyPart) Scan(src any) error {
	p.number, p.unsigned, p.bytes = 0, 0, p.bytes[:0]
	switch x := src.(type) {
	case nil: // sorts first
		p.number = math.MinInt64
	case int64:
		p.number = x
		p.bytes = strconv.AppendInt(p.bytes, x, 10)
	case uint64:
		return p.parse(strconv.AppendUint(nil, x, 10))
	case []byte:
		return p.parse(x)
	case string:
		return p.parse([]byte(x))
	default:
		return fmt.Errorf("a value of type %T cannot be used as an id", src)
	}
	return nil
}

func (p *keyPart) parse(b []byte) (err error) {
	p.bytes = append(p.bytes, b...)
	if p.numeric {
		if p.number, err = strconv.ParseInt(string(b), 10, 64); errors.Is(err, strconv.ErrRange) { // BIGINT UNSIGNED
			p.unsigned, err = strconv.ParseUint(string(b), 10, 64)
		}
	}
	return err
}

func (p *keyPart) appendTo(key []byte, last bool) []byte {
	switch {
	case p.unsigned > 0 && last: // follows all signed numbers
		return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(key, math.MaxUint64), p.unsigned)
	case p.numeric:
		return binary.BigEndian.AppendUint64(key, uint64(p.number)^1<<63)
	case last:
		return append(key, p.bytes...)
	}
	for _, c := range p.bytes {
		if key = append(key, c); c == 0 {
			key = append(key, 0xff)
		}
	}
	return append(key, textEnd...)
}

// cutKeyPart splits off the first part of a sort key, which belongs to order column c.
func cutKeyPart(c *sqldb.Column, key string) (part, rest string) {
	n := 8
	if !numericKeyPart(c) {
		n = strings.Index(key, textEnd) + len(textEnd)
	}
	n = min(n, len(key)) // a mapping with fewer order columns may have stored the key
	return key[:n], key[n:]
}

// keyWidth returns the number of bytes of an ID in a sort key, or 0 if that varies. It does not apply if isUnsignedID.
func keyWidth(id *sqldb.Column) int {
	switch {
	case id.Class == sqldb.Integer:
		return 8
	case id.Class == sqldb.UUID:
		return 36
	case id.Type == "binary(16)":
		return 16
	}
	return 0
}

// isUnsignedID reports whether the end of a sort key encodes an integer that exceeds int64.
func isUnsignedID(part string) bool {
	return len(part) == 16 && binary.BigEndian.Uint64([]byte(part)) == math.MaxUint64
}

// KeyScanner scans the columns of Keys.Columns.
type KeyScanner []keyPart

// Dest returns the scan destinations of those columns, followed by more.
func (s KeyScanner) Dest(more ...any) []any {
	dest := make([]any, len(s), len(s)+len(more))
	for i := range s {
		dest[i] = &s[i]
	}
	return append(dest, more...)
}

// Key returns the sort key of the row that was scanned last.
func (s KeyScanner) Key() SortKey {
	key := make([]byte, 0, 16)
	for i := range s {
		key = s[i].appendTo(key, i == len(s)-1)
	}
	return SortKey(key)
}

// Without returns the keys that are not among others.
func Without(keys, others []SortKey) []SortKey {
	return slices.DeleteFunc(slices.Clone(keys), func(key SortKey) bool { return slices.Contains(others, key) })
}
