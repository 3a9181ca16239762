package filter

import "time"

// ParseTime reads a time or an age, as the term since does. Empty text gives the zero time.
func ParseTime(text string, now time.Time) (t time.Time, ok bool) {
	i, ok := parseInstant(text)
	return i.at(now), ok
}
