package examples

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

var installNode = installer("node")

func TestNode(t *testing.T) {
	t.Parallel()
	deploy(t, installNode(t), testdb.Postgres).checkShop("/tasks", "node", "app.mjs")
}

// TestNodeWithoutRelay runs the example's own tests, which use the client's test helpers.
func TestNodeWithoutRelay(t *testing.T) {
	t.Parallel()
	d := deploy(t, installNode(t), testdb.Postgres)
	d.migrate("--set", "all")
	p := d.start("node", "--test", "shop.test.mjs")
	if <-p.exited; !p.ProcessState.Success() {
		t.Fatal("the example's tests failed")
	}
}
