package testdb

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	osexec "os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

// PgBouncer is a pooler that belongs to one test, which can therefore configure and restart it.
type PgBouncer struct {
	// DSN leads through the pooler to the database that NewPgBouncer was given.
	DSN string

	t       testing.TB
	dir     string
	address string
	kill    context.CancelFunc
	running sync.WaitGroup
}

// NewPgBouncer starts a pooler in transaction mode for dsn, a URL whose user needs no password.
// settings are lines of pgbouncer.ini, such as "default_pool_size = 1".
func NewPgBouncer(t testing.TB, dsn string, settings ...string) *PgBouncer {
	t.Helper()
	lookup(t, EnvPooler) // skips the test where there are no servers
	p := &PgBouncer{t: t}
	server, err := url.Parse(dsn)
	p.check(err)
	pooler := *server
	pooler.Host = fmt.Sprint("127.0.0.1:", AssignedPort(t))
	p.DSN, p.address = pooler.String(), pooler.Host

	p.dir, err = os.MkdirTemp("", "outrider-pgbouncer-") //nolint:usetesting // another user cannot enter t.TempDir
	p.check(err)
	t.Cleanup(func() {
		p.Kill()
		_ = os.RemoveAll(p.dir)
	})
	p.check(os.Chmod(p.dir, 0o755))
	users := filepath.Join(p.dir, "users")
	p.check(os.WriteFile(users, fmt.Appendf(nil, "%q \"\"\n", server.User.Username()), 0o644))
	p.check(os.WriteFile(filepath.Join(p.dir, "pgbouncer.ini"), []byte(strings.Join(append([]string{
		"[databases]", "* = host=" + server.Hostname() + " port=" + server.Port(),
		"[pgbouncer]", "listen_addr = 127.0.0.1", "listen_port = " + pooler.Port(), "unix_socket_dir =",
		"pool_mode = transaction", "default_pool_size = 4", "server_login_retry = 1",
		"auth_type = trust", "auth_file = " + users, "auth_user = " + server.User.Username(),
	}, settings...), "\n")+"\n"), 0o644))
	p.Start()
	return p
}

func (p *PgBouncer) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatalf("testdb: pgbouncer: %v", err)
	}
}

// Start starts the pooler again after Kill, and waits until it accepts connections.
func (p *PgBouncer) Start() {
	p.t.Helper()
	program, err := osexec.LookPath("pgbouncer")
	if err != nil {
		program = "/usr/sbin/pgbouncer"
	}
	args := []string{filepath.Join(p.dir, "pgbouncer.ini")}
	if os.Getuid() == 0 {
		args = append([]string{"-u", "nobody"}, args...)
	}
	ctx, kill := context.WithCancel(context.Background())
	p.kill = kill
	p.running.Go(func() { p.supervise(ctx, program, args) })
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(time.Minute); ; <-tick.C {
		conn, err := net.Dial("tcp", p.address)
		if err == nil {
			p.check(conn.Close())
			return
		}
		if time.Now().After(deadline) {
			p.check(err)
		}
	}
}

// cancelDefect matches the exits of PgBouncer 1.18 to 1.20 when the client or the server of a cancel
// request disappears (pgbouncer/pgbouncer pull requests 846, 849, 927 and 928). Tests kill both.
var cancelDefect = regexp.MustCompile(`FATAL .*(bad client state|server in bad state|bad server state).*`)

// supervise runs the pooler until ctx ends. It restarts it after cancelDefect, as a service manager would.
func (p *PgBouncer) supervise(ctx context.Context, program string, args []string) {
	for {
		log, err := osexec.CommandContext(ctx, program, args...).CombinedOutput()
		if ctx.Err() != nil {
			return
		}
		if !cancelDefect.Match(log) {
			p.t.Errorf("testdb: pgbouncer ended by itself: %v\n%s", err, log[max(0, len(log)-3000):])
			return
		}
		p.t.Logf("testdb: restarting pgbouncer after %s", cancelDefect.Find(log))
	}
}

// Kill ends the pooler as a crash does.
func (p *PgBouncer) Kill() {
	if p.kill != nil {
		p.kill()
		p.running.Wait()
	}
}
