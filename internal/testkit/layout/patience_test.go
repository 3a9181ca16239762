package layout

import (
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// testCode is one top-level declaration of a test file.
type testCode struct {
	file string
	line int
	text string
}

// patientCode returns the test code that must tolerate a slow machine. That excludes examples, benchmarks,
// functions that call testkit.Timed, and the packages in test/timed.txt.
func patientCode(t *testing.T) (code []testCode) {
	t.Helper()
	list, err := os.ReadFile(filepath.Join(root, "test", "timed.txt"))
	if err != nil {
		t.Fatal(err)
	}
	timed := strings.Split(string(list), "\n") // a line that names tests equals no package
	exemptFile := regexp.MustCompile(`^bench/|bench_test\.go$|(^|/)testdata/|^internal/testkit/layout/`)
	exemptCode := regexp.MustCompile(`^func (Example|Benchmark)|testkit\.Timed\(`)
	sources := files(t, func(name string) bool {
		name = filepath.ToSlash(name)
		return strings.HasSuffix(name, "_test.go") && !exemptFile.MatchString(name) && !slices.Contains(timed, path.Dir(name))
	})
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, name, sources[name], parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			start, end := positions.Position(declaration.Pos()), positions.Position(declaration.End())
			if text := sources[name][start.Offset:end.Offset]; !exemptCode.MatchString(text) {
				code = append(code, testCode{name, start.Line, text})
			}
		}
	}
	return code
}

func TestRelaysInTestsArePatient(t *testing.T) {
	t.Parallel()
	for _, c := range patientCode(t) {
		if strings.Count(c.text, "relay.New(") != strings.Count(c.text, "relay.New(patient.Relay(") {
			t.Errorf("%s:%d: write relay.New(patient.Relay(...)), or call testkit.Timed if the subject is time", c.file, c.line)
		}
	}
}

// startsDaemon matches the constructors of a service and a daemon, and the arguments of outrider run.
var startsDaemon = regexp.MustCompile(`\b(service|daemon)\.New\(|\bNew\([\w.()]+, Options\{.*\bConfig:|"run", "(-c|--watch)"|[({]"run"[)}]|\("outrider run"\)`)

func TestDaemonsInTestsArePatient(t *testing.T) {
	t.Parallel()
	starts, hasProfile := map[string]testCode{}, map[string]bool{}
	for _, c := range patientCode(t) {
		dir := path.Dir(c.file)
		if startsDaemon.MatchString(c.text) {
			starts[dir] = c
		}
		hasProfile[dir] = hasProfile[dir] || strings.Contains(c.text, "patient.YAML(")
	}
	if len(starts) == 0 {
		t.Error("startsDaemon matches no test")
	}
	for dir, c := range starts {
		if !hasProfile[dir] {
			t.Errorf("%s:%d starts a daemon or service, but its package does not use patient.YAML", c.file, c.line)
		}
	}
}

// A loop without pauses drives the work itself, and is not a wait.
func TestNoTestHasItsOwnPollingLoop(t *testing.T) {
	t.Parallel()
	loop := regexp.MustCompile(`(?s)for \w+ := time\.Now\(\)\.Add\(.*(time\.Sleep\(|<-\w+\.C\b|<-time\.After\()`)
	for _, c := range patientCode(t) {
		if loop.MatchString(c.text) {
			t.Errorf("%s:%d: wait with testkit.Until or testkit.Eventually instead of a loop with a deadline", c.file, c.line)
		}
	}
}
