// Package words spells out values whose abbreviations are easily misread.
package words

import (
	"fmt"
	"strings"
	"time"
)

// Duration returns a text such as "6 minutes" or "1 day 12 hours". d must be at least a millisecond.
func Duration(d time.Duration) string {
	var parts []string
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"day", 24 * time.Hour}, {"hour", time.Hour}, {"minute", time.Minute}, {"second", time.Second}, {"millisecond", time.Millisecond}} {
		switch n := int64(d / unit.length); {
		case n == 1:
			parts = append(parts, "1 "+unit.name)
		case n > 1:
			parts = append(parts, fmt.Sprintf("%d %ss", n, unit.name))
		}
		d %= unit.length
	}
	return strings.Join(parts, " ")
}
