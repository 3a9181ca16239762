package backoff

import (
	"net/http"
	"strconv"
	"strings"
	"time"
)

// maxRetryAfter limits the effect of a mistaken value.
const maxRetryAfter = time.Hour

// RetryAfter parses the header Retry-After, which has seconds or a date. It returns at most
// one hour, and 0 for a value that is invalid or in the past.
func RetryAfter(value string, now time.Time) time.Duration {
	value = strings.TrimSpace(value)
	if seconds, err := strconv.ParseFloat(value, 64); err == nil && seconds > 0 {
		return time.Duration(min(seconds, maxRetryAfter.Seconds()) * float64(time.Second))
	}
	if at, err := http.ParseTime(value); err == nil {
		return min(max(at.Sub(now), 0), maxRetryAfter)
	}
	return 0
}
