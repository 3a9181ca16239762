package cli

import (
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// A terminal that is closed stops a relay as softly as SIGTERM does, and does not
// reach one that nohup has started.
func TestHangup(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.db")
	mustRun(t, "migrate", "up", "--db", "sqlite:"+path)
	file := writeConfig(t, fmt.Sprintf(`
listen: "off"
sources: [{name: shop, sqlite: {path: %q}}]
destinations: [{name: orders, log: {}}]
`, path))
	// Where the tests themselves are run by nohup, the program would ignore it too.
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, syscall.SIGHUP)
	defer signal.Stop(heard)
	p := start(t, "run", "-c", file)
	p.wait(t, "msg=(relaying)")
	p.signal(t, syscall.SIGHUP)
	if code := p.end(t); code != exitOK || !strings.Contains(p.said(), "signal=hangup") {
		t.Errorf("exit %d:\n%s", code, p.said())
	}
	p = startBy(t, []string{"nohup"}, "run", "-c", file)
	p.wait(t, "msg=(relaying)")
	p.signal(t, syscall.SIGHUP)
	p.signal(t, syscall.SIGTERM)
	if code := p.end(t); code != exitOK || strings.Contains(p.said(), "hangup") {
		t.Errorf("by nohup: exit %d:\n%s", code, p.said())
	}
}

// So does a signal that comes before the relay is at work.
func TestStopWhileStarting(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.db")
	mustRun(t, "migrate", "up", "--db", "sqlite:"+path)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	file := writeConfig(t, fmt.Sprintf(`
listen: "off"
sources: [{name: shop, sqlite: {path: %q}}]
destinations: [{name: orders, kafka: {brokers: [%q]}, to: x}]
`, path, l.Addr()))
	p := start(t, "run", "-c", file)
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close() // nothing is said before
	p.signal(t, syscall.SIGTERM)
	if code := p.end(t); code != exitOK || !strings.Contains(p.said(), "stopped while starting") || strings.Contains(p.said(), "level=WARN") {
		t.Errorf("exit %d:\n%s", code, p.said())
	}
}

// A deployment can have destinations that cannot be used at the start taken for
// an error.
func TestStrict(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "shop.db")
	mustRun(t, "migrate", "up", "--db", "sqlite:"+path)
	file := writeConfig(t, fmt.Sprintf(`
listen: "off"
sources: [{name: shop, sqlite: {path: %q}}]
destinations: [{name: orders, nats: {urls: ["nats://127.0.0.1:1"]}, to: x}]
`, path))
	p := start(t, "run", "--strict", "-c", file)
	if code := p.end(t); code != exitFailed || !strings.Contains(p.said(), "source shop: destination orders: nats: cannot connect to any server") {
		t.Errorf("exit %d:\n%s", code, p.said())
	}
	p = start(t, "run", "-c", file)
	p.wait(t, "msg=(relaying)")
	p.signal(t, syscall.SIGTERM)
	if code := p.end(t); code != exitOK || strings.Count(p.said(), "level=WARN") != 1 {
		t.Errorf("exit %d:\n%s", code, p.said())
	}
}
