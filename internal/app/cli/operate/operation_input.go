package operate

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// eventRate is a flag in events per second. It accepts 50, 50/s, 600/m and 1000/h.
type eventRate float64

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *eventRate) UnmarshalText(text []byte) error {
	number, unit, _ := strings.Cut(strings.ToLower(string(text)), "/")
	seconds := map[string]float64{"": 1, "s": 1, "sec": 1, "second": 1, "m": 60, "min": 60, "minute": 60, "h": 3600, "hour": 3600}[strings.TrimSpace(unit)]
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err != nil || seconds == 0 || n <= 0 || math.IsNaN(n) || math.IsInf(n, 0) {
		return fmt.Errorf("%q is not a positive rate such as 50/s or 600/m", text)
	}
	*r = eventRate(n / seconds)
	return nil
}
