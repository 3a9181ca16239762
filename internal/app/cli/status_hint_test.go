package cli

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestStatusHintNamesTheSourceOfItsError(t *testing.T) {
	t.Parallel()
	file := writeConfig(t, fmt.Sprintf(`
sources:
  - {name: first, postgres: {dsn: %q}}
  - {name: second, postgres: {dsn: %q}}
destinations:
  - {name: one, source: first, log: {}, from: earliest}
  - {name: two, source: second, log: {}, from: earliest}
`, testdb.Postgres(t), testdb.Postgres(t)))
	code, output := tell(t, "status", "-c", file)
	if code != exitFailed || !strings.Contains(output, "--source first") || strings.Contains(output, "--source second") {
		t.Errorf("want a hint for the first source, got exit %d:\n%s", code, output)
	}
}

func TestStatusWaitsOnceForAnUnreachableDatabase(t *testing.T) {
	t.Parallel()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close() // it accepts nothing, like a server that hangs
	file := writeConfig(t, fmt.Sprintf(`
sources: [{name: shop, mysql: {dsn: "mysql://app@%[1]s/shop"}}]
destinations: [{name: orders, log: {}, from: earliest}]
workers: [{name: mail, url: "http://%[1]s/tasks", http: {allow: [127.0.0.1/32]}, types: [Send]}]
`, listener.Addr()))
	if code, output := tell(t, "status", "-c", file); code != exitFailed || strings.Count(output, "source shop") != 1 {
		t.Errorf("want one error for the events and the tasks, got exit %d:\n%s", code, output)
	}
}
