package testkit

import (
	"errors"
	"os"
	"testing"
	"time"
)

// Patience is how long a test waits for anything. It only ends a hang, so no assertion may depend on it.
const Patience = 3 * time.Minute

// Eventually calls attempt until it returns nil. After Patience, the test fails with the last error.
//
// Wait for a state that lasts, such as a recorded outcome. The pauses grow with the time already
// waited and with the cost of an attempt, so a brief state can be missed.
func Eventually(t testing.TB, attempt func() error) {
	t.Helper()
	for start := time.Now(); ; {
		before := time.Now()
		err := attempt()
		if err == nil {
			return
		}
		waited := before.Sub(start)
		if waited > Patience {
			t.Fatalf("after %v: %v", Patience, err)
		}
		time.Sleep(min(time.Second, max(2*time.Millisecond, waited/8, 4*time.Since(before)))) //nolint:forbidigo // the one polling loop of the tests
	}
}

// Until is Eventually for a condition. what completes the phrase "still waiting for".
func Until(t testing.TB, what string, done func() bool) {
	t.Helper()
	pending := errors.New("still waiting for " + what)
	Eventually(t, func() error {
		if done() {
			return nil
		}
		return pending
	})
}

// Timed declares that a test's subject is time, such as a lease that expires or a timeout. Such a test chooses its
// own time limits instead of the patient profile, and make test-stall skips it.
func Timed(t testing.TB, subject string) {
	t.Helper()
	if os.Getenv("OUTRIDER_TEST_STALL") != "" {
		t.Skipf("the servers are paused in this run, and the subject is time: %s", subject)
	}
}
