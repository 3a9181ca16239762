package record

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// IsText reports whether JSON, Parquet and SQL text columns can all hold s.
func IsText(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }

// Escape percent-encodes NUL, '%' and bytes that are not valid UTF-8.
func Escape(s string) string {
	if IsText(s) && !strings.Contains(s, "%") {
		return s
	}
	var b strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if r == 0 || r == '%' || r == utf8.RuneError && size == 1 {
			fmt.Fprintf(&b, "%%%02X", s[0])
		} else {
			b.WriteString(s[:size])
		}
		s = s[size:]
	}
	return b.String()
}

// timeLayout has a fixed width, so that text order is time order.
const timeLayout = "2006-01-02T15:04:05.000000000Z"

// FormatTime returns "" for the zero time.
func FormatTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return string(appendTime(make([]byte, 0, 64), t))
}

// appendTime writes timeLayout by way of RFC 3339, for which package time has a fast path.
func appendTime(b []byte, t time.Time) []byte {
	b = t.UTC().AppendFormat(b, time.RFC3339)
	zone := len(b) - 1
	b = strconv.AppendInt(b[:zone], int64(t.Nanosecond())+1e9, 10)
	b[zone] = '.' // replaces the leading 1
	return append(b, 'Z')
}

// ParseTime reverses FormatTime. Unlike time.Parse, it accepts negative years and
// years after 9999, which databases can store.
func ParseTime(s string) (time.Time, error) {
	if s == "" {
		return time.Time{}, nil
	}
	if t, err := time.Parse(time.RFC3339, s); err == nil && len(s) == len(timeLayout) {
		return t, nil
	}
	const leapYear = "2000"
	split := max(0, len(s)-len(timeLayout)+len(leapYear))
	year, yearErr := strconv.Atoi(s[:split])
	t, err := time.Parse(time.RFC3339, leapYear+s[split:])
	if yearErr != nil || err != nil {
		return time.Time{}, fmt.Errorf("%w: invalid time %q", ErrCorrupt, s)
	}
	return t.AddDate(year-t.Year(), 0, 0), nil
}
