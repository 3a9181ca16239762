package compat

import (
	"archive/zip"
	"errors"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
)

const (
	module  = "github.com/outrider-dev/outrider"
	apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261121134650-e1094eeca1b5"
)

var installAPIDiff = sync.OnceValues(func() (string, error) {
	dir, err := execute(".", tools, "run", "apidiff", "GOBIN=$1 go install "+apidiff+" # with "+runtime.Version())
	return filepath.Join(dir, "apidiff"), err
})

// exportAPI returns a file that describes the public packages of a source tree.
func exportAPI(t *testing.T, dir string) string {
	t.Helper()
	export := filepath.Join(t.TempDir(), "api")
	mustExecute(t, dir, prepared(t, installAPIDiff), "-m", "-w", export, module)
	return withoutInternal(t, export)
}

// withoutInternal rewrites an export, which has one entry for each package. apidiff ignores
// internal packages, but they would take most of the space and of the time to read it.
func withoutInternal(t *testing.T, export string) string {
	t.Helper()
	all, err := zip.OpenReader(export)
	if err != nil {
		t.Fatal(err)
	}
	var data strings.Builder
	public := zip.NewWriter(&data)
	for _, file := range all.File {
		if !strings.Contains(file.Name, "/internal/") {
			err = errors.Join(err, public.Copy(file))
		}
	}
	if err := errors.Join(err, public.Close(), all.Close()); err != nil {
		t.Fatal(err)
	}
	writeFile(t, export, data.String())
	return export
}

// incompatibleChanges compares the public packages of two exports. apidiff
// exits with 0 when it finds a break, so its output is the result.
func incompatibleChanges(t *testing.T, before, after string) string {
	t.Helper()
	return mustExecute(t, ".", prepared(t, installAPIDiff), "-m", "-incompatible", before, after)
}

func TestGoAPI(t *testing.T) {
	t.Parallel()
	api := exportAPI(t, current.dir(t))
	// Each release kept the API of the previous one, so the short form compares only the newest.
	onReleases(t, upgradesSince(firstRelease), func(t *testing.T, released *build) {
		before := released.recordedFile(t, "api.zip", func(path string) { writeFile(t, path, readFile(t, exportAPI(t, released.dir(t)))) })
		if changes := incompatibleChanges(t, before, api); changes != "" {
			t.Errorf("incompatible changes to the released API:\n%s", changes)
		}
	})
}

func TestGoAPICheckDetectsBreak(t *testing.T) {
	t.Parallel()
	tree := func(code string) string {
		dir := t.TempDir()
		writeFile(t, filepath.Join(dir, "go.mod"), "module "+module+"\ngo 1.26\n")
		writeFile(t, filepath.Join(dir, "api.go"), "package outrider\n"+code)
		return exportAPI(t, dir)
	}
	changes := incompatibleChanges(t, tree("func Changed() {}"), tree("func Changed(int) {}\nfunc Added() {}"))
	if !strings.Contains(changes, "Changed") || strings.Contains(changes, "Added") {
		t.Errorf("got %q, want a report of Changed only", changes)
	}
}
