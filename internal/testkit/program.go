package testkit

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// Program returns the path of the outrider binary: OUTRIDER_BIN, or else a build of the working tree.
// The build has the time limits of the calling test; see ctxtime.Limit.
// Call it before starting a timeout, because the build can take minutes.
func Program(t testing.TB) string {
	t.Helper()
	path, err := program()
	if err != nil {
		t.Fatalf("build the program: %v", err)
	}
	return path
}

var program = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("OUTRIDER_BIN"); path != "" {
		return filepath.Abs(path)
	}
	goMod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", err
	}
	var stderr strings.Builder
	build := exec.Command(filepath.Join(filepath.Dir(string(goMod)), "scripts", "program"))
	build.Stderr = &stderr
	if ctxtime.Limit(0) == 0 {
		build.Env = append(os.Environ(), "OUTRIDER_TEST_MIN_LIMIT=")
	}
	path, err := build.Output()
	if err != nil {
		return "", fmt.Errorf("%w\n%s", err, &stderr)
	}
	return strings.TrimSpace(string(path)), nil
})
