package rowstore

import (
	"strings"
	"time"
)

// precedes reports whether row a is sent before row b. A place holds a SQLite text time as it is
// stored, so two such times are compared as instants if both are calendar dates.
func (e *events) precedes(a, b place) bool {
	x, y := string(a), string(b)
	for _, c := range e.order {
		_, restX := cut(placeClass(c.class), x)
		_, restY := cut(placeClass(c.class), y)
		if order := e.compareOrderValues(c, strings.TrimSuffix(x, restX), strings.TrimSuffix(y, restY)); order != 0 {
			return order < 0
		}
		x, y = restX, restY
	}
	return x < y
}

// compareOrderValues compares the parts of two places that belong to column c.
func (e *events) compareOrderValues(c *Column, x, y string) int {
	if c.looseTime && placeClass(c.class) == texts {
		timeX, okX := e.parsePlaceTime(x)
		timeY, okY := e.parsePlaceTime(y)
		if okX && okY {
			return timeX.Compare(timeY)
		}
	}
	return strings.Compare(x, y)
}

// parsePlaceTime reads the calendar formats of julianMillis.
func (e *events) parsePlaceTime(part string) (time.Time, bool) {
	fields := strings.Fields(strings.Replace(strings.ToUpper(strings.TrimSuffix(part, "\x00\x01")), "T", " ", 1))
	text := strings.Join(fields[:min(len(fields), 3)], "") // date, time and offset, without a zone name
	local := time.FixedZone("", int(e.zone.offset/1e6))
	for _, clock := range []string{"15:04:05", "15:04", ""} {
		for _, offset := range []string{"Z07:00", "", "Z0700", "Z07"} {
			if t, err := time.ParseInLocation(time.DateOnly+clock+offset, text, local); err == nil {
				return t, true
			}
		}
	}
	return time.Time{}, false
}
