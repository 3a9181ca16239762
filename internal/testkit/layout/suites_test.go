package layout

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

func TestEverySuiteIsDescribed(t *testing.T) {
	t.Parallel()
	entries, err := os.ReadDir(filepath.Join(root, "test"))
	if err != nil {
		t.Fatal(err)
	}
	page := doctest.Read(t, "test/README.md").Text
	for _, entry := range entries {
		if entry.IsDir() && !strings.Contains(page, "\n| `"+entry.Name()+"` |") {
			t.Errorf("test/README.md has no row for the folder %s", entry.Name())
		}
	}
}
