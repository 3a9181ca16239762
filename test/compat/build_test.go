package compat

import (
	"context"
	"encoding/json"
	"errors"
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

// build is one version's source tree and programs. Each is prepared once, when a test first needs it.
type build struct {
	name   string
	source func() (string, error)
	bin    func() (string, error)
}

var (
	firstRelease  = newRelease("f607456")
	secondRelease = newRelease("ee3bd76") // adds the ops tables, capture, archives and the admin API
	current       = newBuild("current", func() (string, error) { return filepath.Abs(filepath.Join("..", "..")) })
)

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

func newRelease(commit string) *build {
	return newBuild(commit, func() (string, error) {
		source := filepath.Join(workDir, commit+"-source")
		for _, program := range []string{"app", "names"} {
			if err := os.CopyFS(filepath.Join(source, "test", "compat", program), os.DirFS(program)); err != nil {
				return "", err
			}
		}
		if _, err := execute(".", "tar", "-xzf", filepath.Join("testdata", commit+".tar.gz"), "-C", source); err != nil {
			return "", err
		}
		return source, useCurrentDependencies(source)
	})
}

// useCurrentDependencies gives a release the module versions of the working tree. One older
// module can otherwise cause most drivers to be downloaded and compiled a second time.
func useCurrentDependencies(source string) error {
	text, err := execute(".", "go", "mod", "edit", "-json")
	if err != nil {
		return err
	}
	var mod struct {
		Require []struct{ Path, Version string }
	}
	if err := json.Unmarshal([]byte(text), &mod); err != nil {
		return err
	}
	edit := []string{"mod", "edit"}
	for _, r := range mod.Require {
		edit = append(edit, "-require="+r.Path+"@"+r.Version)
	}
	_, editErr := execute(source, "go", edit...)
	sums, currentErr := os.ReadFile(filepath.Join("..", "..", "go.sum"))
	releasedSums, releasedErr := os.ReadFile(filepath.Join(source, "go.sum"))
	return errors.Join(editErr, currentErr, releasedErr, os.WriteFile(filepath.Join(source, "go.sum"), append(sums, releasedSums...), 0o600))
}

func newBuild(name string, source func() (string, error)) *build {
	b := &build{name: name, source: sync.OnceValues(source)}
	b.bin = sync.OnceValues(func() (string, error) {
		dir, err := b.source()
		if err != nil {
			return "", err
		}
		bin := filepath.Join(workDir, name)
		_, err = execute(dir, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", bin+string(filepath.Separator),
			"./cmd/outrider", "./test/compat/app", "./test/compat/names")
		return bin, err
	})
	return b
}

// onReleases runs a parallel subtest for each release.
func onReleases(t *testing.T, test func(t *testing.T, released *build)) {
	t.Helper()
	for _, released := range []*build{firstRelease, secondRelease} {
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

// dir returns the root of the source tree.
func (b *build) dir(t *testing.T) string {
	t.Helper()
	return prepared(t, b.source)
}

func (b *build) program(t *testing.T, name string) string {
	t.Helper()
	return filepath.Join(prepared(t, b.bin), name)
}

// read returns a file of the source tree.
func (b *build) read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(b.dir(t), path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// goFlags includes the flags that were set with go env -w, which the variable would replace.
var goFlags = sync.OnceValue(func() string {
	flags, _ := exec.Command("go", "env", "GOFLAGS").Output() // without go, the build reports the error
	return strings.TrimSpace(string(flags))
})

// execute returns a program's standard output. The error includes its standard error.
func execute(dir, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	if strings.HasPrefix(dir, workDir) {
		// A release compiles in half the time without optimization. Its dependencies keep their flags, and so stay cached.
		cmd.Env = append(cmd.Environ(), "GOFLAGS="+goFlags()+" '-gcflags="+module+"/...=-N -l -dwarf=false'")
	}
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
