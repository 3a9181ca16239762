package outrider_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// An application that only enqueues links no driver; nor does inbox.
func TestDependencies(t *testing.T) {
	for pkg, want := range map[string]string{
		"github.com/outrider-dev/outrider":       "",
		"github.com/outrider-dev/outrider/inbox": "github.com/outrider-dev/outrider",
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

func TestMigrateAndDefinitionsImportNoDriver(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", "./migrate", "./task", "./event", "./outridertest").Output()
	if err != nil {
		t.Fatal(err)
	}
	for module := range strings.FieldsSeq(string(out)) {
		if module != "github.com/outrider-dev/outrider" {
			t.Fatalf("a package imports %s", module)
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

// An application that imports no cloud sink links no cloud SDK, and none links that of another cloud.
func TestOnlyCloudPackagesLinkACloudSDK(t *testing.T) {
	t.Parallel()
	const module = "github.com/outrider-dev/outrider"
	aws := []string{"sqssink", "snssink", "service/aws", "service/sqs", "service/sns", "service/cloud", "service/all"}
	google := []string{"pubsubsink", "service/pubsub", "service/cloud", "service/all"}
	allowed := map[string][]string{"github.com/aws/": aws, "cloud.google.com/": google, "google.golang.org/api/": google}
	out, err := exec.CommandContext(t.Context(), "go", "list", "-f", `{{if ne .Name "main"}}{{.ImportPath}} {{join .Deps " "}}{{end}}`, "./...").Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		path, deps, _ := strings.Cut(line, " ")
		name := strings.TrimPrefix(path, module+"/")
		if strings.Contains(path, "/internal/") || strings.HasPrefix(name, "bench") || strings.HasPrefix(name, "test/") {
			continue
		}
		for sdk, users := range allowed {
			if strings.Contains(" "+deps, " "+sdk) && !slices.Contains(users, name) {
				t.Errorf("%s links %s", name, sdk)
			}
		}
	}
	if !strings.Contains(string(out), " github.com/aws/") {
		t.Error("no package links the AWS SDK, so this test checks nothing")
	}
}
