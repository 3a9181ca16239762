// Package textfile reads text files in the encodings that editors and shells produce.
package textfile

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
)

// Decode converts UTF-16 to UTF-8, and removes a byte order mark. It recognizes UTF-16 by that
// mark, or by a first character from ASCII. Line ends are not changed.
func Decode(data []byte) []byte {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if len(data) < 2 || len(data)%2 != 0 {
			break
		}
		if first := order.Uint16(data); first == 0xfeff || first > 0 && first < 0x80 {
			units := make([]uint16, len(data)/2)
			for i := range units {
				units[i] = order.Uint16(data[2*i:])
			}
			data = []byte(string(utf16.Decode(units)))
			break
		}
	}
	return bytes.TrimPrefix(data, []byte("\ufeff"))
}
