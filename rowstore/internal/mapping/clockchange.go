package mapping

import (
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit"
)

// When the clocks go back, an hour of local times occurs twice. The expressions in this file resolve
// such a time so that a wait can become longer, but not shorter. The current local time always counts
// as reached, because rows that are due on insertion would otherwise wait for an hour.

// clockChange is the largest step of a local clock that is handled.
const clockChange = time.Hour

// HasClockChanges reports whether a column stores local times of a zone whose offset can change.
func (s *Times) HasClockChanges(name string) bool {
	if s.timestamps.Has(name) {
		return s.timestamps.HasTransitions()
	}
	return s.zone.named && s.table.Columns[name].Class == sqldb.LocalTime
}

// FromNow returns the current time plus d, in the type of a column. A future result is not before,
// and a past result not after, any value that the local clock shows in between.
func (s *Times) FromNow(name string, d time.Duration) string {
	return s.fromNow(name, d, microsLiteral)
}

// FromNowArgs is FromNow with placeholders, for a duration that varies between statements.
func (s *Times) FromNowArgs(name string, d time.Duration) (expression string, args []any) {
	expression = s.fromNow(name, d, func(part time.Duration) string {
		args = append(args, roundedMicros(part))
		return `?`
	})
	return expression, args
}

// fromNow calls micros for each duration, in the order in which they occur in the result.
func (s *Times) fromNow(name string, d time.Duration, micros func(time.Duration) string) string {
	exact := s.NowPlus(name, micros(d))
	if d == 0 || !s.HasClockChanges(name) {
		return exact
	}
	farthest, last := `greatest`, min(d, clockChange)
	if d < 0 {
		farthest, last = `least`, max(d, -clockChange)
	}
	// The last part of d is added on the local clock, as if that did not change.
	unchanged := s.addLocal(name, s.NowPlus(name, micros(d-last)), micros(last))
	return farthest + `(` + exact + `, ` + unchanged + `)`
}

// WaitMicros is Micros for a time that begins or ends a wait. It reads an ambiguous time as its second
// occurrence, except on MySQL during the first. The result can thus change, and cannot identify a row or a claim.
func (s *Times) WaitMicros(name string) string {
	micros := s.Micros(name)
	if name == "" || s.table.Kind() != outrider.MySQL || !s.HasClockChanges(name) { // PostgreSQL chooses the second
		return micros
	}
	c, col, step := s.table.Columns[name], s.table.Quote(name), microsLiteral(clockChange)
	var second string
	if s.timestamps.Has(name) {
		second = s.storedMicros(c, s.timestamps.LastInstant(col), s.zone)
	} else { // the addition can overflow in the year 9999
		second = `if(year(` + col + `) = 9999, 0, ` + s.storedMicros(c, s.addLocal(name, col, step), s.zone) + ` - ` + step + `)`
	}
	aboutToGoBack := s.NowPlus(name, step) + ` < ` + s.addLocal(name, s.NowPlus(name, `0`), step)
	return `if(` + aboutToGoBack + `, ` + micros + `, greatest(` + micros + `, ` + second + `))`
}

// addLocal adds microseconds to the local time that a value of a column shows.
func (s *Times) addLocal(name, value, micros string) string {
	if !s.timestamps.Has(name) {
		return value + ` + ` + s.interval(micros)
	}
	local := `convert_tz(` + value + `, '+00:00', @@global.time_zone)`
	return `convert_tz(` + local + ` + ` + s.interval(micros) + `, @@global.time_zone, '+00:00')`
}

// interval converts microseconds to an interval of PostgreSQL or MySQL.
func (s *Times) interval(micros string) string {
	if s.table.Kind() == outrider.Postgres {
		return micros + ` * interval '1 microsecond'`
	}
	return `interval ` + micros + ` microsecond`
}

// roundedMicros rounds away from zero, so that no wait becomes shorter.
func roundedMicros(d time.Duration) int64 {
	if d < 0 {
		return -storekit.CeilMicros(-d)
	}
	return storekit.CeilMicros(d)
}

func microsLiteral(d time.Duration) string { return strconv.FormatInt(roundedMicros(d), 10) }
