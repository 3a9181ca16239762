package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestRedisWithoutPersistenceHoldsOnlyItsDestination(t *testing.T) {
	t.Parallel()
	testdb.Redis(t) // its program is installed
	dir, port := t.TempDir(), testdb.AssignedPort(t)
	server := exec.Command("redis-server", "--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", dir)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = server.Process.Kill(), server.Wait() })
	client := redis.NewClient(&redis.Options{Addr: fmt.Sprint("127.0.0.1:", port)})
	defer client.Close()
	testkit.Until(t, "Redis answers", func() bool { return client.Ping(t.Context()).Err() == nil })

	const line = "replicas: 0"
	path, log := filepath.Join(dir, "shop.db"), filepath.Join(dir, "events.jsonl")
	configure := func(setting string) string {
		return writeConfig(t, fmt.Sprintf(`
listen: "off"
sources: [{name: shop, sqlite: {path: %q}}]
destinations:
  - {name: orders, redis: {addresses: [%q], %s}, to: orders, from: earliest}
  - {name: log, log: {file: %q}, from: earliest}
`, path, client.Options().Addr, setting, log))
	}
	file := configure("")
	mustRun(t, "migrate", "up", "--set", "stream,ops", "-c", file)
	enqueue(t, "sqlite:"+path, 3)
	p := start(t, "run", "-c", file)
	testkit.Until(t, "the other destination has the events", func() bool {
		text, _ := os.ReadFile(log)
		return strings.Count(string(text), "\n") == 3
	})
	for _, command := range []string{"status", "doctor"} {
		testkit.Until(t, command+" prints the cause and the line", func() bool {
			text := strings.Join(strings.Fields(call(t, nil, command, "-c", file)), " ")
			return strings.Contains(text, "no append-only file") && strings.Contains(text, line)
		})
	}
	p.signal(t, os.Interrupt)
	p.end(t)
	if n := client.XLen(t.Context(), "orders").Val(); n != 0 {
		t.Fatalf("the stream has %d entries", n)
	}

	p = start(t, "run", "-c", configure(line))
	testkit.Until(t, "the stream has the events", func() bool { return client.XLen(t.Context(), "orders").Val() == 3 })
	p.signal(t, os.Interrupt)
	p.end(t)
}
