package compat

import (
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

const (
	module  = "github.com/outrider-dev/outrider"
	apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261121134650-e1094eeca1b5"
)

var installAPIDiff = sync.OnceValues(func() (string, error) {
	_, err := execute(".", "env", "GOBIN="+workDir, "go", "install", apidiff)
	return filepath.Join(workDir, "apidiff"), err
})

// exportAPI returns a file that describes the packages of a source tree.
func exportAPI(t *testing.T, dir string) string {
	t.Helper()
	export := filepath.Join(t.TempDir(), "api")
	mustExecute(t, dir, prepared(t, installAPIDiff), "-m", "-w", export, module)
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
	onReleases(t, func(t *testing.T, released *build) {
		released.program(t, "outrider") // so that apidiff does not compile the same packages at the same time
		if changes := incompatibleChanges(t, exportAPI(t, released.dir(t)), api); changes != "" {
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
