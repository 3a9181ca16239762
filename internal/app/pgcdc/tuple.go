package pgcdc

import (
	"encoding/binary"

	"github.com/jackc/pglogrepl"
)

// appendColumns appends the values of a new row in pgoutput's text format, with nil for NULL.
// They refer to tuple. pglogrepl copies each value, which would cost more than the rest of decoding.
func appendColumns(values [][]byte, tuple []byte) (_ [][]byte, ok bool) {
	if len(tuple) < 3 || tuple[0] != 'N' {
		return values, false
	}
	rest := tuple[3:]
	for range binary.BigEndian.Uint16(tuple[1:]) {
		switch {
		// A row filter can turn an update into an insert, whose unchanged TOAST values may be omitted.
		case len(rest) > 0 && (rest[0] == pglogrepl.TupleDataTypeNull || rest[0] == pglogrepl.TupleDataTypeToast):
			values, rest = append(values, nil), rest[1:]
		case len(rest) >= 5 && rest[0] == pglogrepl.TupleDataTypeText:
			size := uint64(binary.BigEndian.Uint32(rest[1:]))
			if rest = rest[5:]; size > uint64(len(rest)) {
				return values, false
			}
			values, rest = append(values, rest[:size:size]), rest[size:]
		default:
			return values, false
		}
	}
	return values, len(rest) == 0
}
