// Package textfile reads text files in the encodings that editors and shells produce.
package textfile

import (
	"bytes"
	"errors"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrEncoding reports a file with NUL characters, which is how UTF-16 appears without its byte order mark.
var ErrEncoding = errors.New("the file is not UTF-8, or UTF-16 with a byte order mark; save it as UTF-8")

// Decode removes a byte order mark, and converts the file to UTF-8 if the mark is that of UTF-16.
// It changes neither line ends nor the bytes of other encodings. Its only error is ErrEncoding.
func Decode(data []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	if err != nil || bytes.IndexByte(text, 0) >= 0 {
		return nil, ErrEncoding
	}
	return text, nil
}
