package relay

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/outrider-dev/outrider"
)

// TestChaosWithBreakers is TestChaos where some events have breakers of their own.
func TestChaosWithBreakers(t *testing.T) {
	costly(t)
	rapid.Check(t, func(rt *rapid.T) {
		s := drawStorm(rt)
		s.breakers = rapid.IntRange(1, 3).Draw(rt, "breakers")
		var failures []string
		synctest.Test(t, func(t *testing.T) { failures = s.run(t) })
		if len(failures) > 0 {
			rt.Fatalf("%+v:\n%v", s, failures[:min(len(failures), 10)])
		}
	})
}

func chaosBreakers(n int) (out []BreakerRule) {
	ends := func(of string) func(*outrider.Record) bool {
		return func(r *outrider.Record) bool { return strings.ContainsAny(r.Key[len(r.Key)-1:], of) }
	}
	b := Breaker{Unknowns: 2, Base: 100 * time.Millisecond, Cap: 5 * time.Second}
	switch n {
	case 1:
		return []BreakerRule{{Name: "all", Match: func(*outrider.Record) bool { return true }, Breaker: b}}
	case 2:
		return []BreakerRule{{Name: "odd", Match: ends("13579"), Breaker: b}}
	case 3: // by the event, not by its key
		return []BreakerRule{{Name: "a", Match: func(r *outrider.Record) bool { return strings.ContainsAny(r.ID[len(r.ID)-1:], "0123") }, Breaker: b},
			{Name: "b", Match: func(r *outrider.Record) bool { return strings.ContainsAny(r.ID[len(r.ID)-1:], "01234567") }, Breaker: b}}
	}
	return nil
}
