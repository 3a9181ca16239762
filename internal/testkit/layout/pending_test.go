package layout

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestFailedAndUnfinishedChecksStayPending(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	pending := func(action, planned, input string) string {
		cmd := exec.CommandContext(t.Context(), filepath.Join(root, "scripts", "pending"), action)
		cmd.Env = append(os.Environ(), "OUTRIDER_PENDING_DIR="+dir, "OUTRIDER_REPORT="+dir, "OUTRIDER_PLANNED="+planned, "LC_ALL=C")
		cmd.Stdin = strings.NewReader(strings.ReplaceAll(input, ", ", "\n"))
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", action, err, out)
		}
		return strings.ReplaceAll(strings.TrimSpace(string(out)), "\n", ", ")
	}

	write("go.mod", "module example.com/a/b\n")
	for name, body := range map[string]string{".": "", "fails": `t.Run("sub", (*testing.T).Fail)`, "panics": "panic(1)", "broken": "missing()"} {
		write(name+"/x_test.go", "package x\nimport \"testing\"\nfunc TestA(t *testing.T) {"+body+"}\nfunc TestB(*testing.T) {}\n")
	}
	results, _ := exec.CommandContext(t.Context(), "go", "test", "-C", dir, "-vet=off", "-json", "./...").Output() // it fails on purpose
	write("go.json", string(results))
	write("phases", "1 1 1 0 lint-go\n1 1 1 2 test-concurrent\n1 1 1 2 test-browser\n1 1 1 0 test-oidc\n")
	write("packages", "1 1 1 0 ./clients/node\n1 1 1 1 ./clients/python\n")

	const failures = "client python, make test-browser, test ./broken, test ./fails TestA, test ./panics"
	pending("plan", "", "client node, client python, lint ./fails, make test-oidc, test ./., test ./fails, test ./unstarted")
	pending("update", "1", "")
	if got, want := pending("list", "", ""), failures+", test ./unstarted"; got != want {
		t.Errorf("after a planned run: got %q, want %q", got, want)
	}
	pending("plan", "", "client node")
	pending("update", "", "") // such a run may have selected only some tests
	if got, want := pending("list", "", ""), "client node, "+failures; got != want {
		t.Errorf("after another run: got %q, want %q", got, want)
	}
}
