package idle_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/idle"
)

func TestSleep(t *testing.T) {
	const normal, never = time.Second, time.Hour
	for _, c := range []struct {
		name                             string
		silent, longest, endsAfter, want time.Duration
	}{
		{"short silence", 5 * time.Second, never, never, normal},
		{"growing", 40 * time.Second, never, never, 4 * time.Second},
		{"at the limit", time.Hour, never, never, idle.MaxInterval},
		{"known due time", time.Hour, 300 * time.Millisecond, never, 300 * time.Millisecond},
		{"work arrives", time.Hour, never, 2 * time.Second, 2*time.Second + normal},
		{"work does not postpone a due time", time.Hour, 2500 * time.Millisecond, 2 * time.Second, 2500 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := idle.NewSilence(idle.MaxInterval)
			<-time.After(c.silent)
			defer time.AfterFunc(c.endsAfter, s.End).Stop()
			began := time.Now()
			if ok := s.Sleep(t.Context(), normal, c.longest); !ok || time.Since(began) != c.want {
				t.Errorf("%s: slept %v, want %v", c.name, time.Since(began), c.want)
			}
		})
	}
}
