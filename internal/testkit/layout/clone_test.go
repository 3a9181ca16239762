package layout

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Git for Windows sets core.autocrlf, which converts every file whose attribute "text" is not unset.
func TestGitConvertsNoFile(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat(filepath.Join(root, ".git")); err != nil && os.Getenv("CI") == "" {
		t.Skip("the source tree is not a clone")
	}
	out, err := exec.CommandContext(t.Context(), "git", "-C", root, "ls-files", "--eol").Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("git lists no files: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		state, name, _ := strings.Cut(strings.TrimSpace(line), "\t")
		if !strings.Contains(state, "attr/-text") {
			t.Fatalf("a clone can convert the line endings of %s; see .gitattributes", name)
		}
		hasCRLF := strings.HasPrefix(state, "i/crlf") || strings.HasPrefix(state, "i/mixed")
		if hasCRLF && !strings.Contains(name, "testdata/") {
			t.Errorf("%s has CRLF line endings; save it with LF", name)
		}
	}
}
