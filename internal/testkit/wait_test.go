package testkit

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

type failure struct {
	testing.TB
	message string
}

func (f *failure) Fatalf(format string, args ...any) {
	f.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func TestUntilEndsAHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, attempts, ended := &failure{TB: t}, 0, make(chan struct{})
		go func() {
			defer close(ended)
			Until(f, "a delivery", func() bool { attempts++; return false })
		}()
		<-ended
		if f.message != "after 3m0s: still waiting for a delivery" || attempts > 250 {
			t.Errorf("got %q after %d attempts", f.message, attempts)
		}
	})
}

// The process may have been suspended during an attempt, whose result is then outdated.
func TestUntilTriesAgainAfterASlowAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := 0
		Until(t, "the second attempt", func() bool {
			attempts++
			time.Sleep(2 * Patience)
			return attempts == 2
		})
		if attempts != 2 {
			t.Errorf("returned after %d attempts", attempts)
		}
	})
}
