package compat

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// build has one version's programs. They are built once, when a test first needs them.
type build struct {
	name string
	bin  func() (string, error)
}

var (
	firstRelease   = newRelease("f607456") // 0.1.0
	secondRelease  = newRelease("ee3bd76") // 0.2.0 adds the ops tables, capture, archives and the admin API
	thirdRelease   = newRelease("e627a29") // 0.3.0 adds MySQL's stream layout, delivery records, copies and archive format 2
	seventhRelease = newRelease("6d95986") // 0.7.0 has the schemas of 0.4.0: stored IDs on MySQL, and task groups, priorities and schedules
	eighthRelease  = newRelease("ec85665") // 0.8.0 adds archive expiry, and embedded mode for Python and Node.js, without a migration
	ninthRelease   = newRelease("d518504") // 0.9.0 adds archive notes and shared limits, without a migration
	tenthRelease   = newRelease("282e58f") // 0.10.0 adds matches, outcomes and batches, listeners, and archive records
	releases       = []*build{firstRelease, secondRelease, thirdRelease, seventhRelease, eighthRelease, ninthRelease, tenthRelease}
	current        = &build{name: "current", bin: sync.OnceValues(buildCurrent)}
)

const tools = "../../scripts/tools"

func newRelease(commit string) *build {
	source := sync.OnceValues(func() (string, error) {
		return execute(".", tools, "run", "release-"+commit, "./build "+commit+` "$1"`,
			"build", "testdata/"+strings.TrimSuffix(commit, "-crlf")+".tar.gz", "app/main.go", "../../go.mod")
	})
	return &build{name: commit, bin: func() (string, error) {
		dir, err := source()
		return filepath.Join(dir, "bin"), err
	}}
}

// buildCurrent keeps its output, so that Go links the programs again only after a change.
func buildCurrent() (string, error) {
	const bin = "../../bin/test/compat/"
	_, err := execute(".", "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", bin, "./app")
	return bin, err
}

// since returns a release and all later ones.
func since(first *build) []*build { return releases[slices.Index(releases, first):] }

// upgradesSince is like since, but returns only the newest release in the short form. Use it in tests that run a release.
func upgradesSince(first *build) []*build {
	return testkit.Form(releases[len(releases)-1:], since(first))
}

// olderSchema is the newest release that lacks a migration of the working tree.
var olderSchema = thirdRelease

// migrationsSince is like upgradesSince, but returns olderSchema in the short form. Use it in tests that need a pending migration.
func migrationsSince(first *build) []*build {
	return testkit.Form([]*build{olderSchema}, since(first))
}

// before reports whether b is an earlier release than other.
func (b *build) before(other *build) bool { return b != current && !slices.Contains(since(other), b) }

// onReleases runs a parallel subtest for each selected release.
func onReleases(t *testing.T, selected []*build, test func(t *testing.T, released *build)) {
	t.Helper()
	for _, released := range selected {
		t.Run(released.name, func(t *testing.T) {
			t.Parallel()
			test(t, released)
		})
	}
}

// prepared returns the result of a step that runs once for all tests.
func prepared(t *testing.T, step func() (string, error)) string {
	t.Helper()
	if testing.Short() {
		t.Skip("builds the program")
	}
	result, err := step()
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// extract unpacks an archive of testdata into a new directory.
func extract(t *testing.T, name string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	mustExecute(t, ".", "tar", "-xzf", "testdata/"+name+".tar.gz", "-C", dir)
	return dir
}

func (b *build) program(t *testing.T, name string) string {
	t.Helper()
	bin := prepared(t, b.bin)
	if b == current && name == "outrider" {
		return testkit.Program(t)
	}
	return filepath.Join(bin, name)
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// execute returns a program's standard output. The error includes its standard error.
func execute(dir, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func mustExecute(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	out, err := execute(dir, program, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// run runs one of the build's programs, which must succeed.
func (b *build) run(t *testing.T, program string, args ...string) string {
	t.Helper()
	return mustExecute(t, ".", b.program(t, program), args...)
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
