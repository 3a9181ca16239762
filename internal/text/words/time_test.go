package words

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestRelative(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { // the clock stands at the start of 2000
		for offset, want := range map[time.Duration]string{
			0: "just now", -59600 * time.Millisecond: "1m00s ago", 45 * time.Second: "in 45s", -125 * time.Minute: "2h05m ago",
			52 * time.Hour: "in 2d04h", -365 * 24 * time.Hour: "on 1999-01-01",
		} {
			if got := Relative(time.Now().Add(offset)); got != want {
				t.Errorf("%v: got %q, want %q", offset, got, want)
			}
		}
	})
}
