package layout

import (
	"go/format"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/migrate"
)

func packagePaths(t *testing.T) []string {
	t.Helper()
	return strings.Fields(goCommand(t, "list", "./..."))
}

// Every Go block is formatted and compiles. A block is a whole program, or declarations without imports.
func TestGoSnippetsCompile(t *testing.T) {
	pages := doctest.Pages(t)
	for _, page := range pages {
		for _, b := range page.Blocks("go") {
			if formatted, err := format.Source([]byte(b.Code)); err != nil || string(formatted) != b.Code {
				t.Errorf("%s: not formatted (%v):\n%s", page.Path, err, b.Code)
			}
		}
	}
	doctest.CompileGo(t, pages)
}

// Every SQL block names the databases to run it on, or has an id that a test uses.
func TestSQLSnippetsAreTested(t *testing.T) {
	tests := slices.Collect(maps.Values(files(t, func(name string) bool { return strings.HasSuffix(name, "_test.go") })))
	for _, page := range doctest.Pages(t) {
		for _, b := range page.Blocks("sql") {
			for _, name := range b.Databases {
				if !slices.Contains([]string{"postgres", "mysql", "sqlite"}, name) {
					t.Errorf("%s: unknown database %q", page.Path, name)
				}
			}
			used := b.ID != "" && slices.ContainsFunc(tests, func(code string) bool { return strings.Contains(code, `"`+b.ID+`"`) })
			if b.Databases == nil && !used {
				t.Errorf("%s: no test runs this block; add db= or id= (see internal/testkit/doctest):\n%s", page.Path, b.Code)
			}
		}
	}
}

// The documented INSERT is the one that outrider migrate sql prints.
func TestDocumentedInsert(t *testing.T) {
	script, err := migrate.TextInsert(migrate.Options{Dialect: outrider.Postgres})
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.TrimSpace(doctest.SQL(t, "docs/guides/plain-sql.md", "enqueue")); got != script {
		t.Errorf("the guide has %q, want %q", got, script)
	}
}

// The Spring client's tests compile the Java example, and both languages have the same code.
func TestReadmesShowTestedCode(t *testing.T) {
	english, korean := doctest.Read(t, "README.md"), doctest.Read(t, "README.ko.md")
	compiled := doctest.Read(t, "clients/spring/src/test/java/dev/outrider/readme/Shop.java").Text
	if !strings.Contains(strings.ReplaceAll(compiled, "\n  ", "\n"), english.Blocks("java")[0].Code) {
		t.Error("Shop.java lacks the README's example")
	}
	for _, b := range english.Blocks("go", "java", "properties", "sql") {
		if !strings.Contains(korean.Text, b.Code) {
			t.Errorf("%s lacks:\n%s", korean.Path, b.Code)
		}
	}
}

func TestSpringGuideShowsTheTestedDeadline(t *testing.T) {
	tested := doctest.Read(t, "clients/spring/src/test/java/dev/outrider/readme/DeadlinesTest.java").Text
	blocks := doctest.Read(t, "docs/guides/spring.md").Blocks("java")
	i := slices.IndexFunc(blocks, func(b doctest.Block) bool { return b.ID == "deadline" })
	if i < 0 || !strings.Contains(strings.ReplaceAll(tested, "\n  ", "\n"), blocks[i].Code) {
		t.Error("DeadlinesTest.java lacks the guide's example")
	}
}

// Each block of the guide is part of the example that the Spring client's tests run.
func TestTenantGuideShowsTheExample(t *testing.T) {
	sources := files(t, func(name string) bool {
		return strings.HasPrefix(name, "clients/spring/src/test/") && strings.Contains(name, "/tenants")
	})
	indentation := regexp.MustCompile(`(?m)^ +`)
	example := indentation.ReplaceAllString(strings.Join(slices.Collect(maps.Values(sources)), ""), "")
	blocks := doctest.Read(t, "docs/guides/tenants.md").Blocks("java", "properties")
	if len(blocks) == 0 {
		t.Fatal("tenants.md has no code")
	}
	for _, b := range blocks {
		if !strings.Contains(example, indentation.ReplaceAllString(b.Code, "")) {
			t.Errorf("the example lacks this block of tenants.md:\n%s", b.Code)
		}
	}
}

// Messages, alerts and migrations name pages of the manual by their paths.
func TestPagesNamedInCodeExist(t *testing.T) {
	docs := documents(t)
	named := regexp.MustCompile(`\b(docs/[a-z/-]+\.md)(?:#([a-z0-9_-]+))?`)
	for name, text := range files(t, func(name string) bool { return !isDocument(name) && !strings.HasSuffix(name, "_test.go") }) {
		for _, m := range named.FindAllStringSubmatch(text, -1) {
			if page := docs[m[1]]; page == "" || m[2] != "" && !slices.Contains(anchors(page), m[2]) {
				t.Errorf("%s names %s, which does not exist", name, m[0])
			}
		}
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	listed := map[string]bool{}
	for _, dir := range []string{"docs", "docs/reference"} {
		for _, m := range link.FindAllStringSubmatch(doctest.Read(t, dir+"/README.md").Text, -1) {
			listed[path.Join(dir, m[1])] = true
		}
	}
	for page := range files(t, isDocument) {
		if path.Dir(page) == "docs/runbook" && path.Base(page) != "README.md" {
			continue // test/monitoring checks the runbook's own index
		}
		if strings.HasPrefix(page, "docs/") && !listed[page] {
			t.Errorf("neither index has a link to %s", page)
		}
	}
}

func TestPackageMapIsComplete(t *testing.T) {
	tree := doctest.Read(t, "CONTRIBUTING.md").Blocks("text")[0].Code
	listed := strings.Fields(strings.ReplaceAll(tree, ",", " "))
	for _, p := range packagePaths(t) {
		name := strings.TrimPrefix(p, module+"/")
		// An entry that ends with a slash covers a whole directory.
		if p != module && !slices.ContainsFunc(listed, func(entry string) bool {
			return entry == name || strings.HasSuffix(entry, "/") && strings.HasPrefix(name+"/", entry)
		}) {
			t.Errorf("the package map in CONTRIBUTING.md lacks %s", name)
		}
	}
}

func TestTablesAreDocumented(t *testing.T) {
	listed := doctest.Read(t, "docs/reference/tables.md").Spans()
	created := regexp.MustCompile(`(?m)^create (?:unlogged )?(?:table|view) (?:if not exists )?(\w+)`)
	for name, script := range files(t, func(name string) bool { return strings.HasSuffix(name, ".up.sql") }) {
		for _, m := range created.FindAllStringSubmatch(script, -1) {
			if !slices.Contains(listed, m[1]) {
				t.Errorf("docs/reference/tables.md lacks %s, which %s creates", m[1], name)
			}
		}
	}
}

func TestNamedMetricsExist(t *testing.T) {
	reference := doctest.Read(t, "docs/reference/metrics.md").Text
	jsonField := regexp.MustCompile(`"\w+":`)
	metric := regexp.MustCompile(`\boutrider_[a-z_]+\b`)
	for _, page := range doctest.Pages(t) {
		for _, name := range metric.FindAllString(jsonField.ReplaceAllString(page.Text, ""), -1) {
			if !strings.Contains(reference, "\n| `"+name+"` |") {
				t.Errorf("%s names the metric %s, which does not exist", page.Path, name)
			}
		}
	}
}
