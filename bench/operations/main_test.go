package main

import (
	"crypto/rand"
	"io"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// Each scenario checks its own results, such as the number of archived events.
func TestScenarios(t *testing.T) {
	for name, requireServer := range map[string]func(testing.TB) string{"postgres": testdb.Postgres, "mysql": testdb.MySQL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if name == "mysql" {
				testkit.FullOnly(t, "TestScenarios/postgres")
			}
			requireServer(t)
			var out strings.Builder
			args := "-events 2000 -archives 3 -pairs 1 -window 50ms -limit 5s -db " + name + " -prefix t_bench_" + strings.ToLower(rand.Text())
			if err := run(t.Context(), append(strings.Fields(args), ownScenarios...), &out); err != nil {
				t.Fatalf("%v\n%s", err, &out)
			}
			for _, figure := range []string{"failures (ms)", "first load", "50 consoles", "archive vs. export", "search vs. downloads", "commit p99", "live p99"} {
				if !strings.Contains(out.String(), figure) {
					t.Errorf("%q is missing:\n%s", figure, &out)
				}
			}
			if strings.Contains(out.String(), "NaN") || strings.Contains(out.String(), "Inf") {
				t.Errorf("a figure has no samples:\n%s", &out)
			}
		})
	}
}

func TestAdoptedScenarios(t *testing.T) {
	t.Parallel()
	testdb.Postgres(t)
	testdb.MySQL(t)
	testdb.Kafka(t)
	args := "-finished 500 -backlog 30 -pairs 1 -window 50ms -examples ../../examples/adopted -prefix t_bench_" + strings.ToLower(rand.Text()) +
		testkit.Form(" -db postgres c-scans c-drain", " adopted")
	var out strings.Builder
	err := run(t.Context(), append([]string{"-program", testkit.Program(t)}, strings.Fields(args)...), &out)
	if err != nil || strings.Contains(out.String(), "FAILED") || !strings.Contains(out.String(), "relay vs. publisher") {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestInvalidArguments(t *testing.T) {
	for args, want := range map[string]string{"-events 5": "multiple of", "-db oracle": "unknown server", "speed": "unknown scenario"} {
		if err := run(t.Context(), strings.Fields(args), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", args, err, want)
		}
	}
}
