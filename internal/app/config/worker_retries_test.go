package config

import (
	"os"
	"testing"
)

func TestDefaultRetryDelaysApplyOnlyIfNothingIsSet(t *testing.T) {
	t.Parallel()
	const adopted = ", table: {name: jobs, status: {column: status, publishing: RUNNING, failed: FAILED}, claimed_at: claimed_at, attempts: attempts}"
	for _, c := range []struct {
		source, worker string
		applies        bool
	}{
		{"", "concurrency: 2", true},
		{"", "types: [A, {name: B, max_attempts: 5}]", true},
		{"", "types: [{name: A, max_attempts: 5}, B]", false},
		{"", "retry_delay: 30s", false},
		{"", "max_attempts: 5", false},
		{"", "backoff: {cap: 1h}", false},
		{adopted, "concurrency: 2", false},
	} {
		text := "sources: [{name: s, sqlite: {path: x}" + c.source + "}]\nworkers: [{name: w, url: 'https://shop.invalid/', " + c.worker + "}]"
		file, err := Parse("f", []byte(text), os.LookupEnv)
		if err != nil {
			t.Fatal(err)
		}
		if delays := file.Workers[0].DefaultRetryDelays("A"); (delays != nil) != c.applies {
			t.Errorf("got %v for:\n%s", delays, text)
		}
	}
}
