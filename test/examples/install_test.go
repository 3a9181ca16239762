package examples

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// workDir returns the temporary directory that the script run creates outside the checkout.
func workDir(t testing.TB) string {
	t.Helper()
	dir := os.Getenv("OUTRIDER_TEST_EXAMPLES")
	if dir == "" {
		t.Skip("run by make test-examples")
	}
	return dir
}

// installer returns a function that installs a language's example and returns its directory.
// The first call runs the script LANGUAGE.sh with the absolute path of an empty directory.
func installer(language string) func(testing.TB) string {
	var once sync.Once
	var err error
	return func(t testing.TB) string {
		t.Helper()
		dir := filepath.Join(workDir(t), language)
		once.Do(func() { err = install("./"+language+".sh", dir) })
		if err != nil {
			t.Fatal(err)
		}
		return dir
	}
}

func install(script, dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	if output, err := exec.Command(script, dir).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", script, err, output)
	}
	return nil
}
