package idfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"unicode/utf16"
)

// decode returns UTF-16 or 8-bit text as a string whose lines end with \n. The bytes
// of other encodings remain, because only the IDs have to be valid UTF-8.
func decode(data []byte) (string, error) {
	if bytes.HasPrefix(data, []byte("PK\x03\x04")) || bytes.HasPrefix(data, []byte("\xd0\xcf\x11\xe0")) {
		return "", errors.New("it is a workbook or archive; save the sheet as CSV")
	}
	text := string(data)
	if order := utf16Order(data); order != nil {
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = order.Uint16(data[2*i:])
		}
		text = string(utf16.Decode(units))
	}
	if text = strings.TrimRight(text, "\x00\x1a"); strings.ContainsRune(text, 0) {
		return "", errors.New("it is not UTF-8 or UTF-16 text")
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n", "\ufeff", "", "\u200b", "").Replace(text), nil
}

// utf16Order recognizes a byte order mark, or a first character from ASCII. It returns
// nil for other data.
func utf16Order(data []byte) binary.ByteOrder {
	if len(data) < 2 || len(data)%2 != 0 {
		return nil
	}
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if first := order.Uint16(data); first == 0xfeff || first < 0x80 {
			return order
		}
	}
	return nil
}
