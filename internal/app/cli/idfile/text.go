package idfile

import (
	"bytes"
	"errors"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/textfile"
)

// decode returns a file's text with lines that end with \n. The bytes of 8-bit
// encodings remain, because only the IDs have to be valid UTF-8.
func decode(data []byte) (string, error) {
	if bytes.HasPrefix(data, []byte("PK\x03\x04")) || bytes.HasPrefix(data, []byte("\xd0\xcf\x11\xe0")) {
		return "", errors.New("it is a workbook or archive; save the sheet as CSV")
	}
	data, err := textfile.Decode(data)
	if err != nil {
		return "", err
	}
	text := strings.TrimRight(string(data), "\x1a") // the end-of-file mark that Windows' copy command appends
	return strings.NewReplacer("\r\n", "\n", "\r", "\n", "\ufeff", "", "\u200b", "").Replace(text), nil
}
