//go:build linux

package chaos_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// servers are some of the test's own, which it may kill.
type servers struct {
	t      testing.TB
	dir    string
	script string

	url map[string]string // by the name of the variable that says it to tests
}

// ownServers brings them up, and takes them down at the end of the test.
func ownServers(t testing.TB, names ...string) *servers {
	t.Helper()
	testdb.Kafka(t) // the test is skipped where there are no servers at all
	s := newServers(t)
	s.up(names...)
	return s
}

// newServers creates the work directory, and starts nothing.
func newServers(t testing.TB) *servers {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	s := &servers{t: t, script: filepath.Join(root, "scripts", "servers"), url: map[string]string{}}
	if s.dir, err = os.MkdirTemp("", "outrider-chaos-"); err != nil { //nolint:usetesting // what is above t.TempDir() is closed to PostgreSQL's user
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.run("purge")
		_ = os.RemoveAll(s.dir)
	})
	if err := os.Chmod(s.dir, 0o755); err != nil { // PostgreSQL runs as a user of its own
		t.Fatal(err)
	}
	return s
}

func (s *servers) up(names ...string) {
	s.t.Helper()
	if slices.Contains(names, "kafka") || slices.Contains(names, "kafka1") {
		s.borrow("kafka")
	}
	if slices.Contains(names, "rabbitmq1") {
		s.borrow("epmd")
	}
	s.run(append([]string{"up"}, names...)...)
	for line := range strings.Lines(s.run(append([]string{"env"}, names...)...)) {
		name, value, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "export "), "=")
		s.url[name] = strings.Trim(value, "'")
	}
}

// borrow links a server's program from the shared work directory, where it is installed only once.
func (s *servers) borrow(name string) {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), s.script, "install", name)
	var log bytes.Buffer
	cmd.Stderr = &log
	home, err := cmd.Output()
	if err != nil {
		s.t.Fatalf("servers install %s: %v\n%s", name, err, log.String())
	}
	if err := os.Mkdir(filepath.Join(s.dir, name), 0o755); err != nil {
		s.t.Fatal(err)
	}
	if err := os.Symlink(filepath.Join(strings.TrimSpace(string(home)), "lib"), filepath.Join(s.dir, name, "lib")); err != nil {
		s.t.Fatal(err)
	}
}

func (s *servers) run(args ...string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, s.script, args...)
	cmd.Env = append(os.Environ(), "OUTRIDER_SERVERS_DIR="+s.dir,
		"OUTRIDER_KAFKA_OPTS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC") // it starts faster so
	var out, log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &log
	if err := cmd.Run(); err != nil {
		s.t.Errorf("servers %s: %v\n%s", strings.Join(args, " "), err, log.String())
	}
	return out.String()
}

// crash is kill -9 of a server, which is then started again.
func (s *servers) crash(name string) {
	s.t.Helper()
	s.run("kill", name)
	s.run("start", name)
}
