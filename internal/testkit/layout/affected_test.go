package layout

import (
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func affected(t *testing.T, file string) string {
	t.Helper()
	out, err := exec.Command(filepath.Join(root, "scripts", "affected"), file).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", file, err, out)
	}
	return strings.ReplaceAll(strings.TrimSpace(string(out)), "\n", ", ")
}

func TestChangeSelectsItsChecks(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"outbox.go":                                "lint ./., test ./., test ./test/enqueue",
		"docs/tutorial.md":                         "test ./internal/app/cli TestManualCommandsExist TestManualSQLRuns, test ./internal/app/cli TestTutorial, test ./internal/app/config TestManualExamplesAreValid",
		"go.mod":                                   "lint ./..., test ./...",
		"deploy/package/postinstall.sh":            "make lint-shell",
		"internal/stream/mystream/tx.go":           "lint ./internal/stream/mystream, test ./mystore",
		"internal/stream/logstore/dialect_test.go": "lint ./internal/stream/logstore, test ./internal/stream/logstore",
		"test/bite/testdata/toy/toy.go":            "lint ./test/bite, test ./test/bite",
		"migrate/deleted/a b.sql":                  "lint ./migrate, test ./migrate, test ./test/compat",
		"clients/python/run":                       "client python, make lint-shell",
		"examples/gorm-sqlc/shop_test.go":          "make test-examples",
		"task/scheduler.go":                        "lint ./task, test ./examples/adopted, test ./task, test ./test/model, test ./test/restarts, test ./test/troubles",
		"rowstore/internal/mapping/times.go":       "lint ./rowstore/internal/mapping, test ./examples/adopted, test ./rowstore, test ./test/model, test ./test/restarts, test ./test/troubles",
		"test/slowapi/provider.go":                 "lint ./test/slowapi, make test-slow-api, test ./test/goguide",
		"relay/worker.go":                          "lint ./relay, make test-relay-race, test ./relay",
		"test/combined/accounts_test.go":           "lint ./test/combined, make test-reports, test ./test/combined",
		"clients/node/src/index.ts":                "client node, make test-node-libraries",
		"clients/python/tests/backends.py":         "client python, make test-python-libraries",
		"LICENSE":                                  "",
	} {
		if got := affected(t, file); got != want {
			t.Errorf("%s selects %q, want %q", file, got, want)
		}
	}
}

func TestPageSelectsThePackagesThatReadIt(t *testing.T) {
	t.Parallel()
	read := regexp.MustCompile(`doctest\.\w+\([\w.]+, "([^"]+\.md)"`)
	for name, text := range files(t, func(name string) bool {
		return strings.HasSuffix(name, "_test.go") && !strings.Contains(name, "/layout/")
	}) {
		for _, m := range read.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(affected(t, m[1]), "test ./"+path.Dir(name)+" ") {
				t.Errorf("%s reads %s; add its test to test/readers.txt", name, m[1])
			}
		}
	}
}

func TestEveryPackageHasASuite(t *testing.T) {
	t.Parallel()
	hasTests := func(dir string) bool {
		found, _ := filepath.Glob(filepath.Join(root, dir, "*_test.go")) // the pattern is valid
		return len(found) > 0
	}
	for name := range packages(t) {
		if hasTests(name) {
			continue
		}
		suites := strings.Split(affected(t, name+"/file.go"), ", test ")[1:]
		if len(suites) == 0 {
			t.Errorf("%s has no tests; name its suite in scripts/affected", name)
		}
		for _, suite := range suites {
			if !hasTests(suite) {
				t.Errorf("scripts/affected names %s, which has no tests", suite)
			}
		}
	}
}
