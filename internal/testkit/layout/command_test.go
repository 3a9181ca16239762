package layout

import (
	"os/exec"
	"strings"
	"testing"
)

// The NATS server is in go.mod for tests, and would enlarge every released binary.
func TestCommandLinksNoNATSServer(t *testing.T) {
	t.Parallel()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "github.com/outrider-dev/outrider/cmd/outrider").Output()
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(out), "github.com/nats-io/nats-server/") {
		t.Error("the command links the NATS server; only tests may import it")
	}
	if !strings.Contains(string(out), "github.com/nats-io/nats.go\n") {
		t.Error("the command does not link the NATS client, so this test checks nothing")
	}
}
