package config

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

var update = flag.Bool("update", false, "write the generated reference")

// The configuration reference is generated from the comments and tags of the structs.
func TestReference(t *testing.T) {
	w := referenceWriter{comments: comments(t), described: map[reflect.Type]bool{}}
	w.section(t, block{typ: reflect.TypeFor[Config](), title: "Top level"})
	for _, b := range sharedBlocks {
		w.section(t, b)
	}
	doctest.CheckGenerated(t, "docs/reference/configuration.md", w.String(), *update)
}

// block is a section of the reference. Its path prefixes the titles of the blocks in it.
type block struct {
	typ         reflect.Type
	path, title string
}

func (b block) anchor() string {
	return strings.NewReplacer("`", "", "[]", "", ".", "", " ", "-").Replace(strings.ToLower(b.title))
}

// sharedBlocks are the blocks that several keys hold. Each is described once, under a name instead of one key's path.
var sharedBlocks = []block{
	{reflect.TypeFor[TLS](), "tls", "TLS settings"},
	{reflect.TypeFor[AWSLogin](), "aws", "AWS credentials"},
	{reflect.TypeFor[Header](), "headers[]", "HTTP headers"},
	{reflect.TypeFor[Retry](), "retry", "Retry policy"},
	{reflect.TypeFor[Breaker](), "breaker", "Circuit breaker"},
	{reflect.TypeFor[SLA](), "sla", "SLA"},
	{reflect.TypeFor[Credential](), "tokens[]", "Tokens and users"},
	{reflect.TypeFor[DebeziumColumn](), "column", "Debezium columns"},
}

// walk calls f for each field of a file, in its order.
func walk(t reflect.Type, f func(owner reflect.Type, field reflect.StructField)) {
	for i := range t.NumField() {
		field := t.Field(i)
		if field.Tag.Get("yaml") == "" {
			continue
		}
		f(t, field)
		if inner := blockType(field.Type); inner != nil {
			walk(inner, f)
		}
	}
}

// blockType is the struct behind a field that holds a block or a list of them.
func blockType(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() == reflect.Struct && isBlock(t) {
		return t
	}
	return nil
}

// comments are those of the structs and their fields: by type, or type.field.
func comments(t *testing.T) map[string]string {
	t.Helper()
	out := map[string]string{}
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range append(names, "../../../rowstore/table.go") {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		readComments(file, out)
	}
	return out
}

func readComments(file *ast.File, out map[string]string) {
	ast.Inspect(file, func(n ast.Node) bool {
		decl, ok := n.(*ast.GenDecl)
		if !ok {
			return true
		}
		for _, spec := range decl.Specs {
			ts, ok := spec.(*ast.TypeSpec)
			if !ok {
				continue
			}
			out[ts.Name.Name] = flat(decl.Doc.Text())
			st, ok := ts.Type.(*ast.StructType)
			if !ok {
				continue
			}
			for _, f := range st.Fields.List {
				for _, name := range f.Names {
					out[ts.Name.Name+"."+name.Name] = flat(f.Doc.Text())
				}
			}
		}
		return true
	})
}

func flat(s string) string { return strings.Join(strings.Fields(s), " ") }

type referenceWriter struct {
	strings.Builder
	comments  map[string]string
	described map[reflect.Type]bool
}

// section writes a struct's table, then the sections of its blocks.
func (w *referenceWriter) section(t *testing.T, b block) {
	t.Helper()
	typ := b.typ
	if w.described[typ] {
		t.Errorf("several keys hold %s; add it to sharedBlocks", typ.Name())
	}
	w.described[typ] = true
	fmt.Fprintf(w, "\n## %s\n\n", b.title)
	if b.path != "" {
		// A doc comment begins with the name of the Go type, which users never see.
		w.WriteString(strings.Replace(w.comments[typ.Name()], typ.Name(), "This block", 1) + "\n\n")
	}
	w.WriteString("| Key | Default | Description |\n|---|---|---|\n")
	var blocks []block
	for i := range typ.NumField() {
		f := typ.Field(i)
		name := f.Tag.Get("yaml")
		if name == "" {
			continue
		}
		doc := w.comments[typ.Name()+"."+f.Name]
		if doc == "" {
			t.Errorf("%s.%s has no comment", typ.Name(), f.Name)
		}
		key := "`" + name + "`"
		if inner := blockType(f.Type); inner != nil {
			at := join(b.path, name)
			if f.Type.Kind() == reflect.Slice {
				at += "[]"
			}
			target := block{inner, at, "`" + at + "`"}
			if shared := slices.IndexFunc(sharedBlocks, func(s block) bool { return s.typ == inner }); shared >= 0 {
				target = sharedBlocks[shared]
			} else {
				blocks = append(blocks, target)
			}
			key = "[" + key + "](#" + target.anchor() + ")"
		}
		w.WriteString(doctest.Row(key, defaultText(f), doc+limits(f)))
	}
	for _, inner := range blocks {
		w.section(t, inner)
	}
}

func defaultText(f reflect.StructField) string {
	switch tag := f.Tag; {
	case tag.Get("needed") != "":
		return "**required**"
	case tag.Get("means") != "":
		return tag.Get("means")
	case tag.Get("default") != "":
		return "`" + tag.Get("default") + "`"
	case f.Type.Kind() == reflect.Struct && blockType(f.Type) != nil:
		return "see its keys"
	default:
		return "none"
	}
}

// limits are the values that a field takes.
func limits(f reflect.StructField) string {
	var parts []string
	tag := f.Tag
	if list := tag.Get("enum"); list != "" {
		parts = append(parts, "One of `"+strings.ReplaceAll(list, "|", "`, `")+"`.")
	}
	switch low, high := tag.Get("min"), tag.Get("max"); {
	case low != "" && high != "":
		parts = append(parts, fmt.Sprintf("From %s to %s.", low, high))
	case low != "":
		parts = append(parts, fmt.Sprintf("At least %s.", low))
	case high != "":
		parts = append(parts, fmt.Sprintf("At most %s.", high))
	}
	if word, meaning, ok := strings.Cut(tag.Get("special"), ": "); ok {
		parts = append(parts, fmt.Sprintf("`%s`: %s.", word, meaning))
	}
	switch {
	case tag.Get("sql") == namedSQL:
		parts = append(parts, "An item can be `{name: HEADER, sql: EXPRESSION}`.")
	case tag.Get("sql") != "" && f.Type.Kind() == reflect.String:
		parts = append(parts, "Can be `{sql: EXPRESSION}`.")
	}
	if len(parts) == 0 {
		return ""
	}
	return " " + strings.Join(parts, " ")
}
