package examples

import (
	"path/filepath"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

var installPython = installer("python")

func TestPython(t *testing.T) {
	t.Parallel()
	dir := installPython(t)
	deploy(t, dir, testdb.Postgres).checkShop("/tasks", filepath.Join(dir, ".venv/bin/python"), "app.py")
}
