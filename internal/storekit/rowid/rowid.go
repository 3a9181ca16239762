// Package rowid formats row IDs, and derives event IDs from them.
package rowid

import (
	"encoding/binary"
	"encoding/hex"
	"strconv"
	"uuid"

	"github.com/outrider-dev/outrider"
)

// Format returns a row ID as operators see it. Sixteen bytes are shown as a UUID.
func Format(id any) string {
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
func FormatUUID(b []byte) string { return uuid.UUID(b).String() }

// ParseUUID returns the bytes of a UUID.
func ParseUUID(text string) (u [16]byte, ok bool) {
	id, err := outrider.ParseID(text)
	if err != nil {
		return u, false
	}
	u, err = uuid.Parse(id)
	return u, err == nil
}

// Derive returns the event ID of a row that stores none and has a numeric ID. It is a version 8
// UUID made of the outbox's random number and the row ID, so it is stable, and differs between outboxes.
func Derive(number, row int64) string {
	var u [16]byte
	top := uint64(number)<<5 | uint64(row)>>62 // 59 bits of the number and 2 of the row ID
	binary.BigEndian.PutUint64(u[:8], top>>12<<16|0x8000|top&0xfff)
	binary.BigEndian.PutUint64(u[8:], 1<<63|uint64(row)&(1<<62-1))
	return FormatUUID(u[:])
}

// OfDerived is the inverse of Derive. It returns 0 for any other UUID.
func OfDerived(number int64, u [16]byte) int64 {
	high := binary.BigEndian.Uint64(u[:8])
	top := high>>16<<12 | high&0xfff
	row := int64(top&3<<62 | binary.BigEndian.Uint64(u[8:])&(1<<62-1))
	if row <= 0 || Derive(number, row) != FormatUUID(u[:]) {
		return 0
	}
	return row
}
