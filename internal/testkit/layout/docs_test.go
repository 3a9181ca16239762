package layout

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// root is the project's folder.
var root = filepath.Join("..", "..", "..")

// files are the project's, by their path in it, that a pattern matches.
func files(t *testing.T, match func(name string) bool) map[string]string {
	t.Helper()
	out := map[string]string{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist): // somebody's, and gone
			return nil
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", ".servers", ".venv", "bin", "target", "node_modules"}, d.Name()):
			return filepath.SkipDir
		case d.Name() == ".git": // in a linked worktree it is a file
			return nil
		}
		name, err := filepath.Rel(root, path)
		if err != nil || !d.Type().IsRegular() || !match(name) {
			return err
		}
		b, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		out[filepath.ToSlash(name)] = string(b)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func isDocument(name string) bool { return filepath.Ext(name) == ".md" }

func documents(t *testing.T) map[string]string {
	t.Helper()
	docs := files(t, isDocument)
	for _, name := range []string{"README.md", "CONTRIBUTING.md", "CHANGELOG.md", "docs/internals/dependencies.md"} {
		if docs[name] == "" {
			t.Errorf("%s is missing", name)
		}
	}
	return docs
}

var (
	testName = regexp.MustCompile(`\b((?:Test|Fuzz|Example|Benchmark)[A-Z_][A-Za-z0-9_]*)((?:/[A-Za-z0-9_]+)*)`)
	testFunc = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example|Benchmark)[A-Za-z0-9_]*)\(`)
)

// A test that a document names is there, and so are the subtests.
func TestNamedTestsExist(t *testing.T) {
	code := files(t, func(name string) bool { return filepath.Ext(name) == ".go" })
	all, have := strings.Builder{}, map[string]bool{"TestClient": true, "TestCase": true} // classes of FastAPI and Django
	for name, text := range code {
		all.WriteString(text)
		if !strings.HasSuffix(name, "_test.go") {
			continue
		}
		for _, m := range testFunc.FindAllStringSubmatch(text, -1) {
			have[m[1]] = true
		}
	}
	named := 0
	for doc, text := range documents(t) {
		for _, m := range testName.FindAllStringSubmatch(text, -1) {
			named++
			if !have[m[1]] {
				t.Errorf("%s names %s, which does not exist", doc, m[1])
			}
			for _, sub := range strings.Split(m[2], "/")[1:] {
				if !strings.Contains(all.String(), `"`+sub+`"`) {
					t.Errorf("%s names %s, of which no code has the part %q", doc, m[0], sub)
				}
			}
		}
	}
	if named < 20 {
		t.Errorf("only %d tests were found in the documents", named)
	}
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s"]+)\)`) // Define[T]("name") is no link
	heading = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	notSlug = regexp.MustCompile("[^a-z0-9 _-]")
)

// anchors are what a document's headings can be linked by.
func anchors(text string) []string {
	var out []string
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		out = append(out, strings.ReplaceAll(notSlug.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return out
}

// Links between the documents lead somewhere.
func TestLinks(t *testing.T) {
	docs := documents(t)
	for doc, text := range docs {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			path, anchor, _ := strings.Cut(m[1], "#")
			to := doc
			if path != "" {
				to = filepath.ToSlash(filepath.Join(filepath.Dir(doc), path))
			}
			if _, err := os.Stat(filepath.Join(root, to)); err != nil {
				t.Errorf("%s has a link to %s: %v", doc, m[1], err)
			}
			if anchor != "" && !slices.Contains(anchors(docs[to]), anchor) {
				t.Errorf("%s has a link to %s, and %s no such heading", doc, m[1], to)
			}
		}
	}
}

// foreign is what says more of the machine it was written on than of the
// project. The texts are cut in two so as not to be found here.
var foreign = regexp.MustCompile(`(?i)(^|[^a-z0-9_./-])/` + `(work|root|home)/` +
	`|proxy\.golang` + `\.org|sum\.golang` + `\.org|repo1?\.maven` + `\.|registry\.npm` + `js|pypi\.` + `org|deb\.debian` + `\.org`)

func TestNothingOfOneMachine(t *testing.T) {
	for name, text := range files(t, func(string) bool { return true }) {
		if bytes.IndexByte([]byte(text), 0) >= 0 {
			continue // not text
		}
		for i, line := range strings.Split(text, "\n") {
			if found := foreign.FindString(line); found != "" {
				t.Errorf("%s:%d names %q", name, i+1, found)
			}
		}
	}
}

var dependency = regexp.MustCompile("(?m)^\\| `([^`]+)` \\|")

// Each module that the code imports has a line that says why, and none has one
// that is not imported.
func TestDependenciesAreExplained(t *testing.T) {
	imported := imports(t)
	var explained []string
	for _, m := range dependency.FindAllStringSubmatch(documents(t)["docs/internals/dependencies.md"], -1) {
		explained = append(explained, m[1])
	}
	modules := requirements(t)
	for _, m := range modules {
		direct := slices.ContainsFunc(imported, func(p string) bool { return moduleOf(modules, p) == m })
		if has := slices.Contains(explained, m); direct != has {
			t.Errorf("%s: imported: %v, has a line in docs/internals/dependencies.md: %v", m, direct, has)
		}
	}
	for _, m := range explained {
		if !slices.Contains(requirements(t), m) {
			t.Errorf("%s has a line in docs/internals/dependencies.md and is not in go.mod", m)
		}
	}
}

// imports are the packages of others that ours import, tests included.
func imports(t *testing.T) []string {
	t.Helper()
	out := goCommand(t, "list", "-f", `{{range .Imports}}{{println .}}{{end}}{{range .TestImports}}{{println .}}{{end}}{{range .XTestImports}}{{println .}}{{end}}`, "./...")
	var all []string
	for p := range strings.Lines(out) {
		p = strings.TrimSpace(p)
		if first, _, _ := strings.Cut(p, "/"); strings.Contains(first, ".") && p != module && !strings.HasPrefix(p, module+"/") {
			all = append(all, p)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// requirements are the modules in go.mod.
func requirements(t *testing.T) []string {
	t.Helper()
	var mod struct{ Require []struct{ Path string } }
	if err := json.Unmarshal([]byte(goCommand(t, "mod", "edit", "-json")), &mod); err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, r := range mod.Require {
		out = append(out, r.Path)
	}
	return out
}

// moduleOf is the requirement that a package belongs to: the longest that fits.
func moduleOf(modules []string, pkg string) (best string) {
	for _, m := range modules {
		if (pkg == m || strings.HasPrefix(pkg, m+"/")) && len(m) > len(best) {
			best = m
		}
	}
	return best
}

func goCommand(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = root
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, errs.String())
	}
	return string(out)
}

var target = regexp.MustCompile("(?m)(?:^|`)make ([a-z-]+)")

// Targets of make that the documents name exist.
func TestNamedTargetsExist(t *testing.T) {
	included, err := filepath.Glob(filepath.Join(root, "*", "*.mk"))
	if err != nil {
		t.Fatal(err)
	}
	var b []byte
	for _, path := range append(included, filepath.Join(root, "Makefile")) {
		rules, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		b = append(b, rules...)
	}
	for doc, text := range documents(t) {
		for _, m := range target.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(string(b), "\n"+m[1]+":") {
				t.Errorf("%s names make %s, which does not exist", doc, m[1])
			}
		}
	}
}
