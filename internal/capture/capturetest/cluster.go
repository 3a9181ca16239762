// Package capturetest runs private PostgreSQL servers. Replication slots belong to a whole
// server, so tests of them cannot share one with other tests.
package capturetest

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// Cluster is a server on a loopback port. It is removed when the test ends.
type Cluster struct {
	t         testing.TB
	bin, data string
	port      int
	server    *exec.Cmd
}

// NewCluster starts a server with additional lines of postgresql.conf. The programs come from
// OUTRIDER_TEST_POSTGRES_BIN, or from the newest Debian package.
func NewCluster(t testing.TB, settings ...string) *Cluster {
	t.Helper()
	c := allocate(t)
	c.run("initdb", "-U", "postgres", "--auth=trust", "--encoding=UTF8", "--locale=C", "--no-sync")
	c.start(append([]string{"listen_addresses = '127.0.0.1'", "unix_socket_directories = ''", "wal_level = logical",
		"fsync = off", "wal_writer_delay = 10ms", "max_replication_slots = 30"}, settings...))
	return c
}

func allocate(t testing.TB) *Cluster {
	t.Helper()
	c := &Cluster{t: t, bin: os.Getenv("OUTRIDER_TEST_POSTGRES_BIN"), port: testdb.AssignedPort(t)}
	installed, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // the pattern is valid
	if c.bin == "" && len(installed) > 0 {
		c.bin = filepath.Dir(installed[len(installed)-1])
	}
	if testing.Short() || c.bin == "" && os.Getenv("CI")+os.Getenv("OUTRIDER_TEST_REQUIRE") == "" {
		t.Skip("this test starts a PostgreSQL server")
	}
	dir, err := os.MkdirTemp("", "outrider-capture-") //nolint:usetesting // the server's user cannot enter t.TempDir
	Check(t, err)
	Check(t, os.Chmod(dir, 0o777|os.ModeSticky))
	c.data = filepath.Join(dir, "data")
	t.Cleanup(func() {
		c.Stop(Crash)
		Check(t, os.RemoveAll(dir))
	})
	return c
}

func (c *Cluster) start(settings []string) {
	c.t.Helper()
	file := filepath.Join(c.data, "postgresql.conf")
	text, err := os.ReadFile(file)
	Check(c.t, err)
	Check(c.t, os.WriteFile(file, fmt.Appendf(text, "port = %d\n%s\n", c.port, strings.Join(settings, "\n")), 0o600))
	c.Start()
}

// command uses setpriv, where it exists, so that the program also ends if the test panics.
func (c *Cluster) command(program string, args ...string) *exec.Cmd {
	args = append([]string{filepath.Join(c.bin, program), "-D", c.data}, args...)
	if setpriv, err := exec.LookPath("setpriv"); err == nil {
		if os.Getuid() == 0 {
			args = append([]string{"--reuid=postgres", "--regid=postgres", "--clear-groups"}, args...)
		}
		args = append([]string{setpriv, "--pdeathsig=QUIT"}, args...)
	}
	cmd := exec.CommandContext(context.WithoutCancel(c.t.Context()), args[0], args[1:]...)
	cmd.Dir = filepath.Dir(c.data)
	return cmd
}

func (c *Cluster) run(program string, args ...string) {
	c.t.Helper()
	if out, err := c.command(program, args...).CombinedOutput(); err != nil {
		c.t.Fatalf("%s: %v\n%s", program, err, out)
	}
}

// Start starts a stopped server, and waits until it accepts connections.
func (c *Cluster) Start() {
	c.t.Helper()
	c.server = c.command("postgres", "--log_min_messages=fatal")
	c.server.Stderr = c.t.Output()
	Check(c.t, c.server.Start())
	testkit.Until(c.t, "PostgreSQL to start", func() bool {
		status, err := os.ReadFile(filepath.Join(c.data, "postmaster.pid"))
		return err == nil && strings.Contains(string(status), "\nready")
	})
}

// Signals for Stop.
const (
	Shutdown = syscall.SIGINT
	Crash    = syscall.SIGQUIT // loses unwritten WAL, and requires recovery
)

// Stop waits until the server has ended.
func (c *Cluster) Stop(how syscall.Signal) {
	c.t.Helper()
	if server := c.server; server != nil {
		c.server = nil
		Check(c.t, server.Process.Signal(how))
		Check(c.t, server.Wait())
	}
}

// Standby starts a replica that streams through a physical slot named standby.
func (c *Cluster) Standby(settings ...string) *Cluster {
	c.t.Helper()
	standby := allocate(c.t)
	standby.run("pg_basebackup", "-d", c.DSN("postgres"), "--write-recovery-conf", "--create-slot", "--slot=standby", "--checkpoint=fast", "--no-sync")
	standby.start(settings)
	return standby
}

// CopyDatabase restores a dump of a database into the one of that name in another cluster.
func (c *Cluster) CopyDatabase(name string, to *Cluster) {
	c.t.Helper()
	dump, err := exec.CommandContext(c.t.Context(), filepath.Join(c.bin, "pg_dump"), c.DSN(name)).Output()
	Check(c.t, err)
	restore := exec.CommandContext(c.t.Context(), filepath.Join(c.bin, "psql"), "--no-psqlrc", "--set=ON_ERROR_STOP=1", to.DSN(name))
	restore.Stdin = bytes.NewReader(dump)
	if out, err := restore.CombinedOutput(); err != nil {
		c.t.Fatalf("psql: %v\n%s", err, out)
	}
}

// Address returns host:port.
func (c *Cluster) Address() string { return fmt.Sprint("127.0.0.1:", c.port) }

// DSN connects as the superuser.
func (c *Cluster) DSN(database string) string {
	return "postgres://postgres@" + c.Address() + "/" + database + "?sslmode=disable"
}
