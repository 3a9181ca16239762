package slowapi

import (
	"os"
	"time"
)

// RetryDelay replaces the retry delay of the guides, for which some refused tasks would wait ten minutes.
const RetryDelay = time.Second

// longCall is the time of a long or streamed answer. The real one exceeds the default timeout.
func longCall() time.Duration { return shortOrReal(time.Second, 35*time.Second) }

// retryPeriod is the wait that the provider requests, and the period of its quota.
func retryPeriod() time.Duration { return shortOrReal(time.Second, 10*time.Second) }

// RealDurations reports whether make test-slow-api runs the tests.
func RealDurations() bool { return os.Getenv("OUTRIDER_TEST_REAL_DURATIONS") != "" }

func shortOrReal(short, long time.Duration) time.Duration {
	if RealDurations() {
		return long
	}
	return short
}
