package examples

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/testdb"
)

var installNode = installer("node")

func TestNode(t *testing.T) {
	t.Parallel()
	deploy(t, installNode(t), testdb.Postgres).checkShop("/tasks/receipt", "node", "app.mjs")
}
