package doctest

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// CompileGo compiles the Go blocks of pages against the working tree.
// A block is a whole program, or declarations without imports.
func CompileGo(t testing.TB, pages []Page) {
	t.Helper()
	importable := append(strings.Fields(goCommand(t, "list", "./...")), "context", "crypto/tls", "database/sql", "encoding/json", "errors",
		"fmt", "io", "net", "net/http", "strconv", "strings", "testing", "time", "github.com/jackc/pgx/v5")
	// The packages exist only in an overlay, so nothing is written to the source tree.
	dir, replace := t.TempDir(), map[string]string{}
	overlayFile := filepath.Join(dir, "overlay.json")
	build := []string{"build", "-overlay", overlayFile}
	for _, page := range pages {
		for i, b := range page.Blocks("go") {
			name := fmt.Sprintf("%s_%d", strings.ReplaceAll(page.Path, "/", "_"), i)
			file := filepath.Join(dir, name+".go")
			if err := os.WriteFile(file, []byte(withImports(b.Code, importable)), 0o600); err != nil {
				t.Fatal(err)
			}
			replace[filepath.Join(moduleRoot(t), name, "snippet.go")] = file
			build = append(build, "./"+name)
		}
	}
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": replace})
	if err != nil || len(replace) == 0 {
		t.Fatalf("found %d Go blocks: %v", len(replace), err)
	}
	if err := os.WriteFile(overlayFile, overlay, 0o600); err != nil {
		t.Fatal(err)
	}
	goCommand(t, build...)
}

// withImports makes a source file of a block that has no package clause.
func withImports(code string, importable []string) string {
	if strings.HasPrefix(code, "package ") {
		return code
	}
	lines := []string{"package snippet"}
	for _, p := range importable {
		used := regexp.MustCompile(`(?m)^[^/\n]*\b` + path.Base(strings.TrimSuffix(p, "/v5")) + `\.[A-Z]`) // not in a comment
		if !strings.Contains(p, "/cmd/") && !strings.Contains(p, "/examples/") && !strings.Contains(p, "/internal/") && used.MatchString(code) {
			lines = append(lines, fmt.Sprintf("import %q", p))
		}
	}
	return strings.Join(append(lines, code), "\n")
}

func goCommand(t testing.TB, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Stderr = moduleRoot(t), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", args[0], err, &stderr)
	}
	return string(out)
}
