package pgcdc

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/capture"
)

// source is where a field comes from. Rows hold PostgreSQL's text output, or nil for NULL.
type source struct {
	index    int // negative for a constant
	kind     capture.Kind
	constant []byte
}

var byteaPrefix = []byte(`\x`)

// text returns binary values in hexadecimal, or as a UUID if they have 16 bytes.
func (s source) text(row [][]byte) []byte {
	if s.index < 0 {
		return s.constant
	}
	v := row[s.index]
	switch {
	case v == nil:
	case s.kind == capture.Boolean:
		return strconv.AppendBool(nil, string(v) == "t")
	case s.kind == capture.Bytes:
		if v = bytes.TrimPrefix(v, byteaPrefix); len(v) == 32 {
			return fmt.Appendf(nil, "%s-%s-%s-%s-%s", v[:8], v[8:12], v[12:16], v[16:20], v[20:])
		}
	}
	return v
}

// content returns binary values as their bytes.
func (s source) content(row [][]byte) []byte {
	if s.kind == capture.Bytes && row[s.index] != nil {
		if decoded, err := hex.AppendDecode([]byte{}, bytes.TrimPrefix(row[s.index], byteaPrefix)); err == nil {
			return decoded
		}
	}
	return s.text(row)
}

// parseUUID accepts only the hyphenated form, in either case.
func parseUUID(id *[16]byte, text []byte) bool {
	if len(text) != 36 || text[8] != '-' || text[13] != '-' || text[18] != '-' || text[23] != '-' {
		return false
	}
	digits := make([]byte, 0, 32)
	for _, group := range [...][]byte{text[:8], text[9:13], text[14:18], text[19:23], text[24:]} {
		digits = append(digits, group...)
	}
	_, err := hex.Decode(id[:], digits)
	return err == nil
}

// timeLayouts are those of the server, followed by others that messages may use.
var timeLayouts = []string{time.DateTime + "Z07", time.DateTime, time.RFC3339, "2006-01-02T15:04:05", time.DateTime + "Z07:00"}

// parseTime returns microseconds since 1970, or 0 for NULL and for times before capture.MinMicros.
func parseTime(value []byte, p *capture.Plan) (micros int64, ok bool) {
	text := string(value)
	if value == nil || text == "-infinity" || strings.HasSuffix(text, " BC") {
		return 0, true
	}
	if !strings.Contains(text, ":") {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n > capture.MaxMicros/p.MicrosPerUnit() {
			return 0, false
		}
		return checkRange(max(n, 0) * p.MicrosPerUnit())
	}
	for _, layout := range timeLayouts {
		if t, err := time.ParseInLocation(layout, text, p.Location); err == nil {
			return checkRange(t.UnixMicro())
		}
	}
	return 0, false
}

func checkRange(micros int64) (int64, bool) {
	if micros < capture.MinMicros || micros > capture.MaxMicros {
		return 0, micros < capture.MinMicros
	}
	return micros, true
}
