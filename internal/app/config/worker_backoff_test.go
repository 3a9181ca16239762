package config

import (
	"os"
	"strings"
	"testing"
	"time"
)

func TestWorkerBackoff(t *testing.T) {
	t.Parallel()
	parse := func(settings string) (*Config, error) {
		return Parse("f", []byte(`
sources:
  - {name: s, sqlite: {path: x}, table: {name: jobs, type: kind, claimed_at: at, created_at: made, attempts: n, status: {publishing: RUNNING, failed: FAILED}}}
workers:
  - {name: a, url: "https://example.com", types: [A], retry_delay: 2m}
  - {name: b, url: "https://example.com", types: [B], `+settings+`}`), os.LookupEnv)
	}
	for settings, want := range map[string]time.Duration{"backoff: {base: 1s}": time.Second, "backoff: {cap: 5m}": 30 * time.Second} {
		c, err := parse(settings)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Sources[0].Table.RetryDelays; got["A"] != 2*time.Minute || got["B"] != want {
			t.Errorf("%s: the table's retry delays are %v", settings, got)
		}
	}
	for _, settings := range []string{"backoff: {base: 2h}", "retry_delay: 10m, backoff: {cap: 5m}"} {
		if _, err := parse(settings); err == nil || !strings.Contains(err.Error(), "workers[1].backoff.cap: is ") {
			t.Errorf("%s: got %v", settings, err)
		}
	}
}
