package cli

import (
	"database/sql"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// closedPipe is what nobody reads.
func closedPipe(t *testing.T) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.Close() })
	return w
}

// tell runs a command and gives what it says on standard error.
func tell(t *testing.T, args ...string) (code int, said string) {
	t.Helper()
	var errs strings.Builder
	code = runCommand(t.Context(), t, args, strings.NewReader(""), io.Discard, &errs)
	return code, errs.String()
}

// Whoever reads a log destination may go away: for run that is a destination that
// is down, and holds up no other.
func TestRunWithoutReader(t *testing.T) {
	t.Parallel()
	url, stream := jetStream(t)
	path := filepath.Join(t.TempDir(), "shop.db")
	mustRun(t, "migrate", "up", "--db", "sqlite:"+path)
	const count = 20
	enqueue(t, "sqlite:"+path, count)
	p := startTo(t, closedPipe(t), nil, "run", "-c", writeConfig(t, fmt.Sprintf(`
listen: "off"
sources: [{name: shop, sqlite: {path: %q}}]
destinations:
- {name: lines, log: {}, from: earliest}
- {name: orders, nats: {urls: [%q]}, to: shop.order, from: earliest}
`, path, url)))
	p.wait(t, "destination unavailable.*(destination=lines)")
	judge(t, consumeNATS(t, stream, count), count)
	p.signal(t, syscall.SIGTERM)
	if code := p.end(t); code != exitOK {
		t.Errorf("exit %d:\n%s", code, p.said())
	}
}

// For dev it is the end, and a soft one.
func TestDevWithoutReader(t *testing.T) {
	t.Parallel()
	dsn := "sqlite:" + filepath.Join(t.TempDir(), "shop.db")
	mustRun(t, "migrate", "up", "--db", dsn)
	enqueue(t, dsn, 3)
	p := startTo(t, closedPipe(t), nil, "dev", "--db", dsn, "--to", "log:")
	if code := p.end(t); code != exitOK || !strings.Contains(p.said(), "stopping") {
		t.Errorf("exit %d:\n%s", code, p.said())
	}
}

// Nothing that cannot be written is lost in silence.
func TestFullOutput(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("/dev/full is of Linux")
	}
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer full.Close()
	dsn := "sqlite:" + filepath.Join(t.TempDir(), "shop.db")
	mustRun(t, "migrate", "up", "--db", dsn)
	for _, args := range [][]string{{"version"}, {"status", "--db", dsn}, {"list", "--db", dsn}, {"migrate", "status", "--db", dsn}} {
		p := startTo(t, full, nil, args...)
		if code := p.end(t); code != exitFailed || !strings.Contains(p.said(), "no space left") {
			t.Errorf("%v: exit %d:\n%s", args, code, p.said())
		}
	}
}

// Looking changes nothing, least of all of what is no outbox.
func TestLookingChangesNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	empty, other := filepath.Join(dir, "empty.db"), filepath.Join(dir, "other.db")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	db, err := sql.Open("sqlite", other)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := db.ExecContext(t.Context(), `create table app (a)`); err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{empty, other} {
		before, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{{"status"}, {"list"}, {"migrate", "status"}} {
			if code, _ := tell(t, slices.Concat(args, []string{"--db", "sqlite:" + file})...); code == exitOK {
				t.Errorf("%v of what is no outbox succeeds", args)
			}
		}
		if after, err := os.ReadFile(file); err != nil || string(after) != string(before) {
			t.Errorf("%s was changed (%v)", file, err)
		}
	}
	dsn := testdb.Postgres(t)
	mustRun(t, "migrate", "up", "--db", dsn)
	mustRun(t, "status", "--db", dsn)
	pg, err := sql.Open("pgx", dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer pg.Close()
	var n int
	if err := pg.QueryRowContext(t.Context(), `select count(*) from outbox_source`).Scan(&n); err != nil || n != 0 {
		t.Errorf("status has noted %d sources, %v", n, err)
	}
}

// A server that takes a connection and says nothing is one that is away.
func TestSilentDatabase(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			defer c.Close() // with the test
		}
	}()
	if code, said := tell(t, "status", "--db", "postgres://u@"+l.Addr().String()+"/x?sslmode=disable"); code != exitFailed || !strings.Contains(said, "hint:") {
		t.Errorf("exit %d: %s", code, said)
	}
}
