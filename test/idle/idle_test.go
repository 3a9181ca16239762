package idle

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// layout is a kind of source, with its limits in statements per second.
type layout struct {
	name string
	settings
	limit      float64
	quietLimit float64 // with idle_poll: 1s, whose intervals are still growing during the test
}

var layouts = []layout{
	{"postgres", settings{Dialect: "postgres", Events: true, Types: 10}, 85, 18},
	{"mysql-websites", settings{Dialect: "mysql", Table: "websites", Types: 1}, 24, 9},
	{"postgres-adopted-events", settings{Dialect: "postgres", Table: "events", Events: true}, 58, 14},
	{"postgres-adopted-tasks", settings{Dialect: "postgres", Table: "jobs", Types: 10}, 35, 8},
	{"postgres-trigger-capture", settings{Dialect: "postgres", Table: "events", Capture: "trigger", Events: true}, 55, 14},
	{"postgres-log-capture", settings{Dialect: "postgres", Table: "events", Capture: "log", Events: true}, 60, 20},
	{"mysql-stream", settings{Dialect: "mysql", Layout: "stream", Events: true}, 62, 22},
	{"mysql-rows", settings{Dialect: "mysql", Events: true, Types: 10}, 70, 22},
	{"mysql-adopted-events", settings{Dialect: "mysql", Table: "events", Events: true}, 46, 17},
	{"mysql-adopted-tasks", settings{Dialect: "mysql", Table: "jobs", Types: 10}, 24, 9},
	{"mysql-trigger-capture", settings{Dialect: "mysql", Table: "events", Capture: "trigger", Events: true}, 54, 18},
	{"sqlite", settings{Dialect: "sqlite", Events: true, Types: 10}, 0, 0},
}

// quiet returns the settings with idle_poll: 1s.
func (s settings) quiet() settings {
	s.IdlePoll = "1s"
	return s
}

// Timers pace all statements, so a slow machine only lowers the rates. It can prolong the work at
// the start, and therefore a process is measured again until it is within its limits.
func TestStatementsAndWrites(t *testing.T) {
	testkit.Timed(t, "the rate of renewals with the default lease_ttl")
	const period = 5 * time.Second // a third of lease_ttl
	limits := map[*process]float64{}
	for i, l := range layouts {
		limits[prepare(t, l.name, l.settings, false)] = l.limit
		if i < testkit.Form(2, len(layouts)) {
			limits[prepare(t, l.name+" with idle_poll", l.quiet(), false)] = l.quietLimit
		}
		if l.Types > 1 {
			l.Types = 1
			limits[prepare(t, l.name+" with one type", l.settings, false)] = l.limit
		}
	}
	processes := slices.Collect(maps.Keys(limits))
	startAll(processes)
	testkit.Eventually(t, func() (err error) {
		for p, u := range measure(slices.Collect(maps.Keys(limits)), period) {
			result := fmt.Sprintf("%s: %.1f statements and %.1f writes a second", p.name, u.statements, u.writes)
			writeLimit := 0.5 // a relay's row and its lease, once in each period
			if p.Capture == "log" {
				writeLimit++ // the checkpoint
			}
			if u.statements > limits[p] || u.writes > writeLimit {
				err = errors.Join(err, fmt.Errorf("%s, want at most %v and %v:\n%v", result, limits[p], writeLimit, u.list))
				continue
			}
			t.Log(result)
			delete(limits, p)
		}
		return err
	})
	for _, p := range processes {
		p.deliverAll() // a process that has stopped would also be within its limits
	}
}
