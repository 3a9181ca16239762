// Package kafkakey converts the key of an event, which is text, to the key of a Kafka record.
package kafkakey

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// The formats of a record key.
const (
	Text  = "text"
	Bytes = "bytes" // decoded from hexadecimal digits or a UUID
	Int64 = "int64" // big-endian, as Kafka's LongSerializer
	Int32 = "int32" // big-endian, as Kafka's IntegerSerializer
	None  = "none"
)

// Formats lists all formats.
var Formats = []string{Text, Bytes, Int64, Int32, None}

// ErrInvalid means that a key cannot be converted to a format.
var ErrInvalid = errors.New("cannot convert the key")

// Append appends a key to dst in a format. It appends nothing for an empty key or None, or if it
// returns an error. The error does not quote the key, which can be personal data.
func Append(dst []byte, format, key string) ([]byte, error) {
	if key == "" {
		return dst, nil
	}
	switch format {
	case None:
		return dst, nil
	case Bytes:
		out, err := hex.AppendDecode(dst, []byte(hexDigits(key)))
		if err != nil {
			return dst, invalid(format, "pairs of hexadecimal digits or a UUID")
		}
		return out, nil
	case Int64:
		n, err := strconv.ParseInt(key, 10, 64)
		if err != nil {
			return dst, invalid(format, "a decimal integer that fits in 64 bits")
		}
		return binary.BigEndian.AppendUint64(dst, uint64(n)), nil
	case Int32:
		n, err := strconv.ParseInt(key, 10, 32)
		if err != nil {
			return dst, invalid(format, "a decimal integer that fits in 32 bits")
		}
		return binary.BigEndian.AppendUint32(dst, uint32(n)), nil
	default:
		return append(dst, key...), nil
	}
}

// hexDigits removes the hyphens of a UUID, and returns any other key unchanged.
func hexDigits(key string) string {
	if len(key) == 36 && key[8] == '-' && key[13] == '-' && key[18] == '-' && key[23] == '-' {
		return strings.Replace(key, "-", "", 4)
	}
	return key
}

func invalid(format, expected string) error {
	return fmt.Errorf("%w to the key format %s: expected %s", ErrInvalid, format, expected)
}
