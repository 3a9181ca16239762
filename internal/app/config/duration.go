package config

import (
	"cmp"
	"errors"
	"math"
	"regexp"
	"strings"
	"time"
)

var leadingDays = regexp.MustCompile(`^(\d+(?:\.\d+)?)d(\d.*)?$`)

// ParseDuration extends time.ParseDuration with a leading number of days, as in 14d or 1d12h.
// It also accepts ISO 8601, as in PT24H. A day is always 24 hours.
func ParseDuration(text string) (time.Duration, error) {
	if m := isoDuration.FindStringSubmatch(text); m != nil {
		return sumISODuration(m[1:])
	}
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

// isoDuration omits years and months, whose length varies.
var isoDuration = regexp.MustCompile(`^[Pp](?:(\d+)[Ww])?(?:(\d+)[Dd])?(?:[Tt](?:([\d.]+)[Hh])?(?:([\d.]+)[Mm])?(?:([\d.]+)[Ss])?)?$`)

// sumISODuration adds up the groups of isoDuration.
func sumISODuration(numbers []string) (time.Duration, error) {
	if strings.Join(numbers, "") == "" {
		return 0, errors.New("the duration is empty")
	}
	var total int64
	for i, secondsPerUnit := range []int64{7 * 24 * 3600, 24 * 3600, 3600, 60, 1} {
		part, err := time.ParseDuration(cmp.Or(numbers[i], "0") + "s")
		if err != nil {
			return 0, err
		}
		if int64(part) > (math.MaxInt64-total)/secondsPerUnit {
			return 0, errors.New("the duration is too long")
		}
		total += int64(part) * secondsPerUnit
	}
	return time.Duration(total), nil
}
