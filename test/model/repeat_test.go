package model

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/memstore"
)

// A seed is a walk: it can be walked again, whatever was walked before. On
// PostgreSQL it is not for certain: snapshots have in them what others do on the
// same server.
func TestWalksRepeat(t *testing.T) {
	for _, x := range []struct {
		name string
		make maker
	}{
		{"Memory", inMemory(memstore.Config{}, nil)},
		{"Stream", onSQLite(t)},
		{"Rows", deathless(onSQLiteTable(t))},
	} {
		t.Run(x.name, func(t *testing.T) {
			setFlag(t, "rapid.checks", testkit.Form("3", "20"))
			var seen []string
			for n := range 2 {
				setFlag(t, "rapid.seed", "7")
				i := 0
				rapid.Check(t, func(rt *rapid.T) {
					sub := x.make(t)
					sub.ended = func(trace []string) {
						for j := range trace {
							trace[j] = pages.ReplaceAllString(trace[j], "/page")
						}
						if n == 0 {
							seen = append(seen, trace...)
							return
						}
						if len(seen) < i+len(trace) {
							t.Fatalf("the first time there were %d steps, and now there are more", len(seen))
						}
						for j, line := range trace {
							if seen[i+j] != line {
								t.Fatalf("step %d was\n%s\nand is\n%s\nbehind\n%s", i+j, seen[i+j], line,
									fmt.Sprint(slices.Clone(seen[max(0, i+j-20):i+j])))
							}
						}
						i += len(trace)
					}
					run(t, rt, sub)
				})
			}
		})
	}
}

// deathless makes subjects whose connections do not end: when others may have the leases
// of one that did is up to the real clock.
func deathless(make maker) maker {
	return func(t testing.TB) *subject {
		sub := make(t)
		sub.kill = nil
		return sub
	}
}

// pages are the numbers of pages in a trace, which begin with the time.
var pages = regexp.MustCompile(`/\d{12,}`)

// setFlag sets a flag for the time of a test.
func setFlag(t *testing.T, name, value string) {
	t.Helper()
	was := flag.Lookup(name).Value.String()
	if err := flag.Set(name, value); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = flag.Set(name, was) })
}
