package mapping

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// FormatID returns a row ID as operators see it. Sixteen bytes are shown as a UUID.
func FormatID(id any) string {
	switch x := id.(type) {
	case int64:
		return strconv.FormatInt(x, 10)
	case uint64:
		return strconv.FormatUint(x, 10)
	case []byte:
		if len(x) == 16 {
			return FormatUUID(x)
		}
		return hex.EncodeToString(x)
	case string:
		return x
	}
	return ""
}

// FormatUUID formats 16 bytes.
func FormatUUID(b []byte) string {
	text := hex.AppendEncode(make([]byte, 0, 36), b[:4])
	for _, group := range [][]byte{b[4:6], b[6:8], b[8:10], b[10:]} {
		text = hex.AppendEncode(append(text, '-'), group)
	}
	return string(text)
}

// ParseUUID returns the bytes of a UUID.
func ParseUUID(text string) (u [16]byte, ok bool) {
	id, err := outrider.ParseID(text)
	if err != nil {
		return u, false
	}
	_, err = hex.Decode(u[:], []byte(strings.ReplaceAll(id, "-", "")))
	return u, err == nil
}

// ParseValue converts text to a query argument of a column's type.
func (t *Table) ParseValue(c *sqldb.Column, text string) (value any, ok bool) {
	switch c.Class {
	case sqldb.Integer:
		n, err := strconv.ParseInt(text, 10, 64)
		if errors.Is(err, strconv.ErrRange) && t.Kind() == outrider.MySQL {
			n, err := strconv.ParseUint(text, 10, 64)
			return n, err == nil
		}
		return n, err == nil
	case sqldb.Binary:
		if id, err := outrider.ParseID(text); err == nil {
			text = strings.ReplaceAll(id, "-", "")
		}
		b, err := hex.DecodeString(text)
		return b, err == nil && text != ""
	case sqldb.UUID:
		id, err := outrider.ParseID(text)
		return id, err == nil
	}
	return text, text != ""
}

// DerivedID returns the event ID of a row that stores none and has a numeric ID. It is a version 8
// UUID made of the outbox's random number and the row ID, so it is stable, and differs between outboxes.
func DerivedID(number, row int64) string {
	var u [16]byte
	top := uint64(number)<<5 | uint64(row)>>62 // 59 bits of the number and 2 of the row ID
	binary.BigEndian.PutUint64(u[:8], top>>12<<16|0x8000|top&0xfff)
	binary.BigEndian.PutUint64(u[8:], 1<<63|uint64(row)&(1<<62-1))
	return FormatUUID(u[:])
}

// rowOfDerivedID is the inverse of DerivedID. It returns 0 for any other UUID.
func rowOfDerivedID(number int64, u [16]byte) int64 {
	high := binary.BigEndian.Uint64(u[:8])
	top := high>>16<<12 | high&0xfff
	row := int64(top&3<<62 | binary.BigEndian.Uint64(u[8:])&(1<<62-1))
	if row <= 0 || DerivedID(number, row) != FormatUUID(u[:]) {
		return 0
	}
	return row
}
