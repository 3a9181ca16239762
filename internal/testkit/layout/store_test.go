package layout

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"testing"
)

// Each optional interface adds a type assertion and a fallback to its callers. A method that all
// stores of one kind have belongs in store.SQLStore, store.RowStore or store.Tasks instead.
func TestStoreHasFewOptionalInterfaces(t *testing.T) {
	t.Parallel()
	const limit = 17
	required := []string{"Store", "Session", "Tasks"}
	files, err := filepath.Glob(filepath.Join(root, "store", "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	var optional []string
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.TypeSpec); ok && !slices.Contains(required, spec.Name.Name) {
				if _, ok := spec.Type.(*ast.InterfaceType); ok {
					optional = append(optional, spec.Name.Name)
				}
			}
		}
	}
	if len(optional) == 0 || len(optional) > limit {
		t.Errorf("package store has %d optional interfaces, want 1 to %d: %v", len(optional), limit, optional)
	}
}
