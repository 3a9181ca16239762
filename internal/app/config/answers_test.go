package config

import (
	"os"
	"path/filepath"
	"testing"
)

// Released configurations can have a column or a status value named none.
func TestNoneIsAnOrdinaryName(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "outrider.yaml")
	const text = `sources:
  - name: shop
    sqlite: {path: shop.db}
    table: {name: t, key: none, payload: body, type: (none), status: {pending: new, published: none, failed: (none)}}
destinations: [{name: out, log: {}}]
`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Load(file)
	if err != nil {
		t.Fatal(err)
	}
	table := c.Sources[0].Table
	if table.Key != "none" || table.Unordered || table.Status.Published != "none" || table.Delivered == "delete" {
		t.Errorf("none was not read as a name: %+v, %+v", table, table.Status)
	}
	if table.Type != "" || table.Status.Failed != "" {
		t.Errorf("(none) was read as a name: %+v, %+v", table, table.Status)
	}
}
