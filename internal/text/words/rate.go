package words

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// Rate returns a rate as it was written. If that text is empty, it returns perSecond in the syntax
// of the configuration, with the shortest unit that gives a whole number, such as "20/m".
func Rate(perSecond float64, written string) string {
	if written != "" {
		return written
	}
	for i, seconds := range []float64{1, 60, 3600, 86400} {
		if n := perSecond * seconds; math.Abs(n-math.Round(n)) <= n*1e-12 {
			return strconv.FormatFloat(math.Round(n), 'f', -1, 64) + "/" + "smhd"[i:i+1]
		}
	}
	return strconv.FormatFloat(perSecond, 'f', -1, 64) + "/s"
}

// Setting returns a duration in the syntax of the configuration, such as "1m" or "1h30m".
func Setting(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
