// Package doctest gives tests access to the project's Markdown pages.
//
// A code block can have attributes after its language, which readers do not see:
//
//	```sql id=remove-partition
//	```sql db=mysql,sqlite
//
// A test finds a block by its id. The db attribute lists the databases that a block is for.
package doctest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Page is a Markdown file.
type Page struct {
	Path string // relative to the module's root, with slashes
	Text string
}

// Block is a fenced code block.
type Block struct {
	Language  string
	ID        string
	Databases []string
	Code      string
}

func moduleRoot(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatal("the working directory is outside the module")
	return ""
}

// Read returns the page at a path relative to the module's root.
func Read(t testing.TB, path string) Page {
	t.Helper()
	return readIn(t, moduleRoot(t), path)
}

func readIn(t testing.TB, root, path string) Page {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, path))
	if err != nil {
		t.Fatal(err)
	}
	return Page{Path: path, Text: string(text)}
}

// Pages returns the pages in the module's root, the manual, the examples, the clients and the packages' designs.
func Pages(t testing.TB) []Page {
	t.Helper()
	return Glob(t, moduleRoot(t),
		"*.md", "docs/*.md", "docs/*/*.md", "examples/*/*.md", "clients/*.md", "clients/*/*.md",
		"relay/README.md", "ops/README.md", "internal/*/README.md", "internal/*/*/README.md")
}

// Glob returns the files below root that match the patterns. Each pattern must match.
func Glob(t testing.TB, root string, patterns ...string) []Page {
	t.Helper()
	var pages []Page
	for _, pattern := range patterns {
		paths, err := fs.Glob(os.DirFS(root), pattern)
		if err != nil || len(paths) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		for _, path := range paths {
			pages = append(pages, readIn(t, root, path))
		}
	}
	return pages
}

var (
	fenced = regexp.MustCompile("(?ms)^ *```(\\w*)([^\n]*)\n(.*?)^ *```$")
	inline = regexp.MustCompile("`([^`]+)`")
)

// Blocks returns the page's code blocks in the given languages, in order.
func (p Page) Blocks(languages ...string) []Block {
	var blocks []Block
	for _, m := range fenced.FindAllStringSubmatch(p.Text, -1) {
		if !slices.Contains(languages, m[1]) {
			continue
		}
		b := Block{Language: m[1], Code: m[3]}
		for attribute := range strings.FieldsSeq(m[2]) {
			switch name, value, _ := strings.Cut(attribute, "="); name {
			case "id":
				b.ID = value
			case "db":
				b.Databases = strings.Split(value, ",")
			}
		}
		blocks = append(blocks, b)
	}
	return blocks
}

// Spans returns the page's inline code spans.
func (p Page) Spans() []string {
	var spans []string
	for _, m := range inline.FindAllStringSubmatch(fenced.ReplaceAllString(p.Text, ""), -1) {
		spans = append(spans, m[1])
	}
	return spans
}

// SQL returns the SQL block with the given id.
func SQL(t testing.TB, path, id string) string {
	t.Helper()
	for _, b := range Read(t, path).Blocks("sql") {
		if b.ID == id {
			return b.Code
		}
	}
	t.Fatalf("%s has no SQL block with id=%s", path, id)
	return ""
}

// Statements splits a script at each semicolon that ends a line.
func Statements(script string) []string {
	return strings.Split(strings.TrimSuffix(strings.TrimSpace(script), ";"), ";\n")
}

const generatedMarker = "<!-- The rest of this page is generated from the code. See CONTRIBUTING.md. -->\n"

// CheckGenerated compares the generated part of a page with want, or replaces it if update is set.
func CheckGenerated(t testing.TB, path, want string, update bool) {
	t.Helper()
	intro, got, found := strings.Cut(Read(t, path).Text, generatedMarker)
	switch {
	case !found:
		t.Fatalf("%s lacks the line %s", path, generatedMarker)
	case update:
		if err := os.WriteFile(filepath.Join(moduleRoot(t), path), []byte(intro+generatedMarker+want), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want:
		t.Errorf("%s is out of date; in this package, run: go test -run %s -update", path, t.Name())
	}
}

// Row formats one row of a Markdown table.
func Row(cells ...string) string {
	var b strings.Builder
	for _, cell := range cells {
		b.WriteString("| " + strings.ReplaceAll(cell, "|", `\|`) + " ")
	}
	return b.String() + "|\n"
}
