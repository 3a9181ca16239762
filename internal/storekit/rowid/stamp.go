package rowid

import (
	"encoding/binary"
	"math/rand/v2"
)

// stampedFrom is the lowest number of an outbox whose event IDs include a stamp.
const stampedFrom = 1 << 59

// StampMask has the bits of a number or stamp that an event ID contains.
const StampMask = 1<<55 - 1

// NewNumber returns a random number for an outbox.
//
// Row IDs repeat after a restore or a truncation, and in clones of a database, which all keep the
// number. The event IDs of a stamped outbox therefore also depend on a stamp, which is a hash of
// what distinguishes two rows with the same ID. The range of the number selects the scheme, so an
// outbox keeps the IDs that it has sent for as long as it keeps its number.
func NewNumber(stamped bool) int64 {
	number := rand.Int64N(stampedFrom)
	if stamped {
		number += stampedFrom
	}
	return number
}

// IsStamped reports whether the event IDs of an outbox include a stamp.
func IsStamped(number int64) bool { return number >= stampedFrom }

// DeriveStamped is like Derive, but includes the stamp of the row if the outbox is stamped.
func DeriveStamped(number, row, stamp int64) string {
	if IsStamped(number) {
		number ^= stamp & StampMask
	}
	return Derive(number, row)
}

// RowOf returns the row ID in a UUID that Derive could have returned for any number, or else 0.
func RowOf(u [16]byte) int64 {
	high := binary.BigEndian.Uint64(u[:8])
	return OfDerived(int64((high>>16<<12|high&0xfff)>>5), u)
}
