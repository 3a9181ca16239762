package examples

import (
	"net/http"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

var installNode = installer("node")

func TestNode(t *testing.T) {
	t.Parallel()
	deploy(t, installNode(t), testdb.Postgres).checkShop("/tasks", "node", "app.mjs")
}

// TestNodeCommand runs a task of the shop with the packaged command.
func TestNodeCommand(t *testing.T) {
	t.Parallel()
	d := deploy(t, installNode(t), testdb.Postgres)
	command := filepath.Join(d.dir, "node_modules/.bin/outrider")
	d.expectExit(2, d.start(command, "--no-such-flag"))
	d.expectExit(0, d.start("npx", "--offline", "outrider", "migrate", "up", "--set", "all"))
	d.startApplication("node", "app.mjs")
	d.post(http.StatusNoContent, "/orders", "acme")
	relay := d.start(command, "dev", "--task-url", "http://"+d.address+"/tasks")
	defer func() { // SIGKILL would not reach the binary
		d.must(relay.Process.Signal(syscall.SIGTERM))
		d.expectExit(0, relay)
	}()
	d.await(1, "outbox_tasks where status = 'DONE'")
}

// TestNodeTestHelpers runs the example's own tests, one of which delivers with the packaged binary.
func TestNodeTestHelpers(t *testing.T) {
	t.Parallel()
	d := deploy(t, installNode(t), testdb.Postgres)
	d.migrate("--set", "all")
	d.env = append(d.env, "OUTRIDER_BIN=", "TEST_DATABASE_URL="+d.dsn)
	d.expectExit(0, d.start("node", "--test", "shop.test.mjs"))
}

func (d *deployment) expectExit(want int, p process) {
	d.Helper()
	if <-p.exited; p.ProcessState.ExitCode() != want {
		d.Fatalf("%s: %s, want exit status %d", p, p.ProcessState, want)
	}
}
