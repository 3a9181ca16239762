package compat

import (
	"path/filepath"
	"strings"
	"testing"
)

const (
	module  = "github.com/outrider-dev/outrider"
	apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261121134650-e1094eeca1b5"
)

// incompatibleChanges compares the public packages of two source trees. apidiff
// exits with 0 when it finds a break, so its output is the result.
func incompatibleChanges(t *testing.T, before, after string) string {
	t.Helper()
	export := filepath.Join(t.TempDir(), "api")
	mustExecute(t, before, "go", "run", apidiff, "-m", "-w", export, module)
	return mustExecute(t, after, "go", "run", apidiff, "-m", "-incompatible", export, module)
}

func TestGoAPI(t *testing.T) {
	released, current := builds(t)
	if changes := incompatibleChanges(t, released.source, current.source); changes != "" {
		t.Errorf("incompatible changes to the released API:\n%s", changes)
	}
}

func TestGoAPICheckDetectsBreak(t *testing.T) {
	if testing.Short() {
		t.Skip("builds apidiff")
	}
	tree := func(code string) string {
		dir := t.TempDir()
		writeFile(t, filepath.Join(dir, "go.mod"), "module "+module+"\ngo 1.26\n")
		writeFile(t, filepath.Join(dir, "api.go"), "package outrider\n"+code)
		return dir
	}
	changes := incompatibleChanges(t, tree("func Changed() {}"), tree("func Changed(int) {}\nfunc Added() {}"))
	if !strings.Contains(changes, "Changed") || strings.Contains(changes, "Added") {
		t.Errorf("got %q, want a report of Changed only", changes)
	}
}
