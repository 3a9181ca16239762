package embedded

import (
	"strings"
	"testing"
)

func TestInstanceWithoutHandlersOmitsUnusableWorkers(t *testing.T) {
	const workers = `
sources: [{name: shop}, {name: other, postgres: {dsn: "postgres://dev@laptop/dev"}}]
workers:
  - {name: local, source: other, url: "https://app.example.com/tasks", http: {secrets: [{env: ABSENT_SECRET}]}}
  - {name: unset, source: shop, types: [A], url: "${ABSENT_URL}"}
  - {name: remote, source: shop, types: [B], url: "https://app.example.com/tasks"}
`
	for file, want := range map[string]int{"": 0, workers: 1} {
		s := application()
		s.Tasks, s.FileText, s.Properties["worker.max-attempts"] = nil, file, "3"
		c := separateRelay(t, s)
		if len(c.Sources) != 1 || len(c.Workers) != want || want > 0 && (c.Workers[0].Name != "remote" || c.Workers[0].MaxAttempts != 3) {
			t.Errorf("the sources are %v, and the workers %v", c.Sources, c.Workers)
		}
		if log, _ := printed(t, s, "info"); strings.Count(log, "no task handler") != 1+want {
			t.Errorf("the log is %q", log)
		}
	}
}

func TestInstanceWithNothingToRunStarts(t *testing.T) {
	mappingOnly, _, _ := strings.Cut(ownTable, "workers:")
	for _, file := range []string{ownTable, mappingOnly} {
		s := application()
		s.Mode, s.Tasks, s.FileText, s.Properties = modeRun, nil, file, map[string]string{"worker.rate": "5/s", "retention.tasks.done": "1d"}
		if output := awaitOnce(t, s, nil); !strings.HasSuffix(output, "delivers nothing\nready 0\nsettled \n") {
			t.Errorf("the output is %q", output)
		}
	}
}
