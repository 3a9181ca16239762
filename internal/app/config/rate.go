package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/outrider-dev/outrider/internal/text/words"
)

// Rate is a number of tasks in a period. The zero value means no limit.
type Rate struct {
	PerSecond float64
	// Written is the text of the file without its spaces. It is empty for a rate that a Go program has set.
	Written string
}

const minRate = 1.0 / 86400

var errRate = errors.New("expected a rate from 1/d to 1000000/s, such as 5/s, 100/m or 100/15m")

// UnmarshalText parses a number with an optional unit or period, such as 0.5, 100/m or 100/15m.
func (r *Rate) UnmarshalText(text []byte) (err error) {
	if *r, err = parseRate(string(text)); err == nil && !(r.PerSecond >= minRate && r.PerSecond <= 1e6) {
		err = errRate
	}
	return err
}

// String returns the rate as it was written.
func (r Rate) String() string { return words.Rate(r.PerSecond, r.Written) }

// inWords returns a text such as "200,000 per minute".
func (r Rate) inWords() string {
	amount, period := r.parts()
	return humanize.Commaf(amount) + " per " + period
}

// parts returns the number as it was written, and its period in words.
func (r Rate) parts() (amount float64, period string) {
	number, unit, _ := strings.Cut(r.String(), "/")
	amount, _ = strconv.ParseFloat(number, 64) // parseRate has accepted it
	if period = words.Duration(periodOf(unit)); rateUnits[unit] > 0 {
		period = strings.TrimPrefix(period, "1 ")
	}
	return amount, period
}

var rateUnits = map[string]time.Duration{"s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute, "h": time.Hour, "hour": time.Hour, "d": 24 * time.Hour, "day": 24 * time.Hour}

// periodOf returns 0 unless unit is one of rateUnits, or a duration of at least a millisecond.
func periodOf(unit string) time.Duration {
	if d, err := ParseDuration(unit); err == nil && d >= time.Millisecond {
		return d
	}
	return rateUnits[unit]
}

// parseRate returns an error only if it can propose a text. Otherwise, a malformed rate is not finite.
func parseRate(text string) (Rate, error) {
	number, unit, hasUnit := strings.Cut(text, "/")
	number, unit = strings.TrimSpace(number), strings.TrimSpace(unit)
	if !hasUnit {
		unit = "s"
	}
	n, err := strconv.ParseFloat(number, 64)
	if err == nil && periodOf(unit) > 0 && !dottedThousands.MatchString(number) {
		return Rate{n / periodOf(unit).Seconds(), number + "/" + unit}, nil
	}
	return Rate{PerSecond: math.NaN()}, adviseRate(text)
}

var (
	// dottedThousands matches 200.000 and 1.500, whose last zero would be needless in a fraction. 16.667 is a fraction.
	dottedThousands = regexp.MustCompile(`^[1-9]\d{0,2}\.\d\d0$`)
	thousands       = regexp.MustCompile(`^[1-9]\d{0,2}(?:[,.'’_\s\p{Zs}]\d{2,3})*[,.'’_\s\p{Zs}]\d{3}$`)
	decimalComma    = regexp.MustCompile(`^\d+,\d+$`)
	abbreviated     = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?([kKM])$`)
	nonDigit        = regexp.MustCompile(`\D`)

	// printedRate has the number, and the unit of "200k/m", "5000 rpm" or "100 requests per 15 minutes".
	printedRate = regexp.MustCompile(`^(\d(?:[\d,.'’_\s\p{Zs}]*\d)?(?: ?[kKM]\b)?)\s*(?:[a-zA-Z]*\s*/|(?:[a-zA-Z]+ )?per |(?i:[rqt]p)|$)\s*(\d*)[ -]?([a-zA-Z]*)$`)
)

// printedUnits has the spellings of units, in lowercase and singular, that rateUnits lacks.
var printedUnits = map[string]string{"hr": "h", "mn": "m"}

// adviseRate returns what is wrong with a rate as providers print it, and the right text. It is nil for any other text.
func adviseRate(text string) error {
	parts := printedRate.FindStringSubmatch(strings.TrimSpace(text))
	if parts == nil {
		return nil
	}
	number, count, name := parts[1], parts[2], strings.ToLower(parts[3])
	if len(name) > 2 {
		name = strings.TrimSuffix(name, "s")
	}
	name = cmp.Or(printedUnits[name], name)
	problem, numbers := adviseNumber(number)
	_, unit, hasSlash := strings.Cut(text, "/")
	switch unit = strings.TrimSpace(unit); {
	case numbers == nil:
		return nil
	case name == "" && !hasSlash && problem != "":
		return errors.New(problem + "; write " + strings.Join(numbers, " or ") + " with a unit, as in " + numbers[0] + "/m")
	case periodOf(unit) == 0 && (rateUnits[name] == 0 || periodOf(count+name[:1]) == 0):
		return errors.New("expected a rate with the unit s, m, h or d, or with a period, such as 100/m or 100/15m")
	case periodOf(unit) == 0:
		wrong := fmt.Sprintf("%q is not a unit", cmp.Or(unit, strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(text), number))))
		problem, unit = strings.TrimPrefix(problem+", and "+wrong, ", and "), count+name[:1]
	case problem == "":
		problem = "only a number can precede the slash"
	}
	return errors.New(problem + "; write " + strings.Join(numbers, "/"+unit+" or ") + "/" + unit)
}

// adviseNumber returns what is wrong with a number, which can be nothing, and its possible meanings.
func adviseNumber(text string) (problem string, meanings []string) {
	switch short := abbreviated.FindStringSubmatch(text); {
	case dottedThousands.MatchString(text):
		return "the dot can be a thousands separator or a decimal point", []string{strings.Replace(text, ".", "", 1), strings.TrimSuffix(strings.TrimRight(text, "0"), ".")}
	case isFloat(text):
	case thousands.MatchString(text):
		return fmt.Sprintf("a number cannot contain the separator %q", nonDigit.FindString(text)), []string{nonDigit.ReplaceAllString(text, "")}
	case decimalComma.MatchString(text):
		return "the decimal separator is a dot", []string{strings.Replace(text, ",", ".", 1)}
	case short != nil:
		n, _ := strconv.ParseFloat(short[1]+map[string]string{"k": "e3", "K": "e3", "M": "e6"}[short[2]], 64) // abbreviated has matched a number
		return fmt.Sprintf("a number cannot have the suffix %q", short[2]), []string{strconv.FormatFloat(n, 'f', -1, 64)}
	default:
		return "", nil
	}
	return "", []string{text}
}

func isFloat(text string) bool {
	_, err := strconv.ParseFloat(text, 64)
	return err == nil
}
