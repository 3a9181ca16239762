package outrider_test

import (
	"os/exec"
	"strings"
	"testing"
)

// An application that only enqueues links no driver; nor do inbox and migrate.
func TestDependencies(t *testing.T) {
	for pkg, want := range map[string]string{
		"github.com/outrider-dev/outrider":       "",
		"github.com/outrider-dev/outrider/inbox": "github.com/outrider-dev/outrider",
		"github.com/outrider-dev/outrider/migrate": "github.com/outrider-dev/outrider\ngithub.com/outrider-dev/outrider/inbox\n" +
			"github.com/outrider-dev/outrider/internal/pgschema\ngithub.com/outrider-dev/outrider/internal/shell",
	} {
		out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", pkg).Output()
		if err != nil {
			t.Fatal(err)
		}
		got := strings.TrimSpace(strings.ReplaceAll("\n"+string(out)+"\n", "\n"+pkg+"\n", "\n"))
		if got != want {
			t.Errorf("%s imports %q, want %q", pkg, got, want)
		}
	}
}

// go mod tidy adds the test dependencies of an imported package to an application's go.sum.
func TestTestsImportNoDriver(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-test", "-f", "{{with .Module}}{{.Path}}{{end}}", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	for module := range strings.FieldsSeq(string(out)) {
		if module != "github.com/outrider-dev/outrider" && module != "pgregory.net/rapid" {
			t.Fatalf("the tests of the root package import %s; move them to test/enqueue", module)
		}
	}
}
