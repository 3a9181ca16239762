package config

import (
	"errors"
	"math"
	"regexp"
	"time"
)

var leadingDays = regexp.MustCompile(`^(\d+(?:\.\d+)?)d(\d.*)?$`)

// parseDuration extends time.ParseDuration with a leading number of days, as in 14d or 1d12h.
// A day is always 24 hours.
func parseDuration(text string) (time.Duration, error) {
	m := leadingDays.FindStringSubmatch(text)
	if m == nil {
		return time.ParseDuration(text)
	}
	hourPerDay, err := time.ParseDuration(m[1] + "h")
	if err != nil {
		return 0, err
	}
	rest, err := time.ParseDuration("0s" + m[2])
	if err != nil {
		return 0, err
	}
	if hourPerDay > (math.MaxInt64-rest)/24 {
		return 0, errors.New("the duration is too long")
	}
	return 24*hourPerDay + rest, nil
}
