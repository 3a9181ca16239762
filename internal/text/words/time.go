package words

import (
	"fmt"
	"time"
)

// Age returns a duration with at most two units, such as "45s", "3m05s" or "2d04h".
func Age(d time.Duration) string {
	switch d = d.Round(time.Second); {
	case d < time.Minute:
		return fmt.Sprintf("%ds", max(0, int(d.Seconds())))
	case d < time.Hour:
		return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%dd%02dh", int(d.Hours())/24, int(d.Hours())%24)
}

// Relative returns a time as "just now", "3m05s ago" or "in 45s". Beyond 90 days, it returns
// the date in UTC, as "on 2026-01-02".
func Relative(t time.Time) string {
	switch d := time.Since(t); {
	case d.Abs() > 90*24*time.Hour:
		return "on " + t.UTC().Format(time.DateOnly)
	case d.Abs() < time.Second:
		return "just now"
	case d < 0:
		return "in " + Age(-d)
	default:
		return Age(d) + " ago"
	}
}
