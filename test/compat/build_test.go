package compat

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// build is one version's source tree and compiled programs.
type build struct{ source, bin string }

var workDir string

func TestMain(m *testing.M) {
	var err error
	if workDir, err = os.MkdirTemp("", "outrider-compat-"); err != nil {
		log.Fatal(err)
	}
	m.Run()
	if err := os.RemoveAll(workDir); err != nil {
		log.Fatal(err)
	}
}

var buildCurrent = sync.OnceValues(func() (build, error) { return compile(filepath.Join("..", ".."), "current") })

var buildReleased = sync.OnceValues(func() (build, error) {
	source := filepath.Join(workDir, "source")
	for _, program := range []string{"app", "names"} {
		if err := os.CopyFS(filepath.Join(source, "test", "compat", program), os.DirFS(program)); err != nil {
			return build{}, err
		}
	}
	if _, err := execute(".", "tar", "-xzf", filepath.Join("testdata", "f607456.tar.gz"), "-C", source); err != nil {
		return build{}, err
	}
	return compile(source, "released")
})

func compile(source, name string) (build, error) {
	b := build{source: source, bin: filepath.Join(workDir, name)}
	_, err := execute(source, "go", "build", "-buildvcs=false", "-ldflags=-w", "-o", b.bin+string(filepath.Separator),
		"./cmd/outrider", "./test/compat/app", "./test/compat/names")
	return b, err
}

func builds(t *testing.T) (released, current build) {
	t.Helper()
	return mustBuild(t, buildReleased), mustBuild(t, buildCurrent)
}

func mustBuild(t *testing.T, version func() (build, error)) build {
	t.Helper()
	if testing.Short() {
		t.Skip("builds the program")
	}
	b, err := version()
	if err != nil {
		t.Fatal(err)
	}
	return b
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
func (b build) run(t *testing.T, program string, args ...string) string {
	t.Helper()
	return mustExecute(t, ".", filepath.Join(b.bin, program), args...)
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
