package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"strings"
	"testing"
)

const maxMethods = 50

// largeTypes exceed maxMethods. Lower a limit when its type shrinks, and never raise it.
var largeTypes = map[string]int{
	"pgstore.Store":         67,
	"pgstore.lease":         51,
	"ops/internal/opsdb.DB": 62,
}

// productSources returns the Go files of the product, without tests, by path.
func productSources(t *testing.T) map[string]string {
	t.Helper()
	return files(t, func(name string) bool {
		return strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") && !strings.Contains(name, "testdata") && isProduct(path.Dir(name))
	})
}

func TestRowStorePackagesAreSmall(t *testing.T) {
	t.Parallel()
	lines := map[string]int{}
	for name, text := range productSources(t) {
		lines[path.Dir(name)] += strings.Count(text, "\n")
	}
	for name, n := range lines {
		if name == "rowstore" && n > 1000 {
			t.Errorf("rowstore has %d lines, at most 1,000 are allowed; it only declares types and forwards calls", n)
		}
		if strings.HasPrefix(name, "rowstore/") && n > 3000 {
			t.Errorf("%s has %d lines, at most 3,000 are allowed; divide it by job", name, n)
		}
	}
}

func TestTypesAreSmall(t *testing.T) {
	t.Parallel()
	methods := map[string]int{}
	for name, text := range productSources(t) {
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && f.Recv != nil {
				methods[path.Dir(name)+"."+receiverName(f.Recv.List[0].Type)]++
			}
		}
	}
	for name, n := range methods {
		if limit := max(maxMethods, largeTypes[name]); n > limit {
			t.Errorf("%s has %d methods, at most %d are allowed; divide its state among several types", name, n, limit)
		}
	}
	for name, limit := range largeTypes {
		if methods[name] < limit {
			t.Errorf("%s has %d methods now; lower or remove its limit of %d in largeTypes", name, methods[name], limit)
		}
	}
}

func receiverName(receiver ast.Expr) (name string) {
	ast.Inspect(receiver, func(n ast.Node) bool {
		if id, ok := n.(*ast.Ident); ok && name == "" {
			name = id.Name
		}
		return name == ""
	})
	return name
}

// A sink is its package, a file in internal/config, a file in internal/drivers, and its entries in
// the two lists. These sinks have no features elsewhere in the program, so nothing else names them.
func TestSinksStayInTheirFiles(t *testing.T) {
	t.Parallel()
	block := regexp.MustCompile(`\.(Redis|NATS|RabbitMQ)\b`)
	allowed := regexp.MustCompile(`^internal/(config|drivers)/(sink_(redis|nats|rabbitmq)|drivers)\.go$`)
	for name, text := range productSources(t) {
		if found := block.FindString(text); found != "" && strings.HasPrefix(name, "internal/") && !allowed.MatchString(name) {
			t.Errorf("%s names the block %s; use Destination.Sink, or move the code to that sink's files", name, found[1:])
		}
	}
}
