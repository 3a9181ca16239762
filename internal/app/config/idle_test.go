package config

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/idle"
)

func TestIdlePollSlowsThePollsWithoutAKey(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		relay, source, worker string
		limit                 time.Duration
		fixed                 []idle.Poll
	}{
		{source: "sqlite: {path: x}"},
		{source: "sqlite: {path: x, idle_poll: 999ms}"},
		{source: "sqlite: {path: x, idle_poll: 1s}", limit: 10 * time.Second},
		{source: `mysql: {dsn: "mysql://a@b/c", idle_poll: 1m}`, limit: 10 * time.Second},
		{source: `postgres: {dsn: "postgres://a@b/c", idle_poll: 1s}, operations: {stall_timeout: 4s}`, limit: 2 * time.Second},
		{source: "sqlite: {path: x}", relay: "safety_poll: 1s", worker: "poll: 250ms", fixed: []idle.Poll{idle.SafetyPoll, idle.WorkerPoll}},
		{source: "sqlite: {path: x}", relay: "due_poll: 2s", fixed: []idle.Poll{idle.DuePoll}},
	} {
		parsed, err := Parse("f", fmt.Appendf(nil, `
relay: {%s}
sources: [{name: s, %s}]
workers:
  - {name: a, url: "https://example.com", types: [A], poll: 1s}
  - {name: b, url: "https://example.com", types: [B], %s}`, c.relay, c.source, c.worker), os.LookupEnv)
		if err != nil {
			t.Fatal(err)
		}
		limit, fixed := parsed.Sources[0].MaxIdleInterval(), append(parsed.FixedPolls(), parsed.FixedWorkerPolls(parsed.Workers[1])...)
		if limit != c.limit || !slices.Equal(fixed, c.fixed) {
			t.Errorf("%+v: got the limit %v, and the fixed polls %v", c, limit, fixed)
		}
	}
}
