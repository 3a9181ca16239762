package embedded

import (
	"bufio"
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// parent records the messages of a child.
type parent struct {
	t     *testing.T
	input io.Closer
	ended chan struct{}
	ok    bool // valid once ended is closed

	mu     sync.Mutex
	output strings.Builder
}

// startChild runs a child that waits for its database for at most wait. Its one handler rejects its tasks.
func startChild(t *testing.T, s Settings, wait time.Duration) *parent {
	t.Helper()
	s.Tasks = &Tasks{Handlers: []Handler{{Type: "Job"}}}
	s.CreateTables = true
	return runInProcess(t, s, func(c *child) { c.waitUntil = time.Now().Add(wait) }, func(*instance, parentCall) taskcall.Outcome {
		return taskcall.Outcome{Kind: taskcall.Fail, Message: "no such site"}
	}).parent
}

// runInProcess is like shop.launch, but runs the child in the test's process, and does not change the settings.
func runInProcess(t *testing.T, s Settings, adjust func(*child), handle func(*instance, parentCall) taskcall.Outcome) *instance {
	t.Helper()
	input, pipe := io.Pipe()
	output, out := io.Pipe()
	in := &instance{parent: &parent{t: t, input: pipe, ended: make(chan struct{})}, encoder: json.NewEncoder(pipe)}
	c := newChild(out, "")
	adjust(c)
	go func() {
		in.ok = c.runAndReport(t.Context(), input)
		_ = errors.Join(input.Close(), out.Close()) // Closing a pipe cannot fail.
	}()
	go func() {
		defer close(in.ended)
		in.read(bufio.NewReader(output), handle)
	}()
	t.Cleanup(in.stop)
	in.send(s)
	return in
}

func (p *parent) record(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.output.WriteString(text)
}

func (p *parent) text() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.output.String()
}

func (p *parent) await(phrase string) {
	p.t.Helper()
	testkit.Eventually(p.t, func() error {
		if text := p.text(); !strings.Contains(text, phrase) {
			return fmt.Errorf("the output lacks %q:\n%s", phrase, text)
		}
		return nil
	})
}

func (p *parent) lacks(phrase string) {
	p.t.Helper()
	if text := p.text(); strings.Contains(text, phrase) {
		p.t.Errorf("the output has %q:\n%s", phrase, text)
	}
}

func (p *parent) awaitEnd(wantOK bool) {
	p.t.Helper()
	select {
	case <-p.ended:
	case <-time.After(testkit.Patience):
		p.t.Fatalf("the child has not ended:\n%s", p.text())
	}
	if p.ok != wantOK {
		p.t.Errorf("success is %t:\n%s", p.ok, p.text())
	}
}

func (p *parent) stop() {
	_ = p.input.Close() // a pipe's Close cannot fail
	<-p.ended
}

// behindProxy returns the address of a database whose proxy is down.
func behindProxy(t *testing.T, dsn string) (*url.URL, *faults.Proxy) {
	t.Helper()
	u, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	proxy := faults.NewProxy(t, u.Host)
	proxy.SetDown(true)
	u.Host = proxy.Addr()
	faults.Plaintext(u)
	return u, proxy
}

func inEachDatabase(t *testing.T, name string, test func(*testing.T, *url.URL, *faults.Proxy)) {
	t.Helper()
	for kind, database := range map[string]func(testing.TB) string{"PostgreSQL": testdb.Postgres, "MySQL": testdb.MySQL} {
		t.Run(name+"/"+kind, func(t *testing.T) {
			t.Parallel()
			u, proxy := behindProxy(t, database(t))
			test(t, u, proxy)
		})
	}
}

const (
	waiting   = `warn msg="waiting for the database"`
	delivers  = "info msg=relaying"
	readyLine = "\nready "
)

func TestStartWaitsForTheDatabase(t *testing.T) {
	t.Parallel()
	inEachDatabase(t, "it returns", func(t *testing.T, u *url.URL, proxy *faults.Proxy) {
		p := startChild(t, Settings{Mode: modeRun, DSN: u.String()}, time.Hour)
		p.await(waiting)
		p.lacks(readyLine)
		proxy.SetDown(false)
		p.await(readyLine)
	})
	inEachDatabase(t, "it stays down", func(t *testing.T, u *url.URL, _ *faults.Proxy) {
		p := startChild(t, Settings{Mode: modeRun, Client: "node", DSN: u.String()}, 0)
		p.awaitEnd(false)
		p.await("failed the database was unavailable for 25s (to start without it, enable the option backgroundStart)")
	})
	inEachDatabase(t, "a stop", func(t *testing.T, u *url.URL, _ *faults.Proxy) {
		p := startChild(t, Settings{Mode: modeRun, DSN: u.String()}, time.Hour)
		p.await(waiting)
		_ = p.input.Close()
		p.awaitEnd(true)
		p.lacks(readyLine)
	})
	inEachDatabase(t, "the mode wait", func(t *testing.T, u *url.URL, proxy *faults.Proxy) {
		p := startChild(t, Settings{Mode: modeWait, DSN: u.String()}, time.Hour)
		p.await(waiting)
		proxy.SetDown(false)
		p.awaitEnd(true)
		p.lacks(delivers)
	})
	inEachDatabase(t, "a test does not wait", func(t *testing.T, u *url.URL, _ *faults.Proxy) {
		startChild(t, Settings{Mode: modeTest, DSN: u.String()}, time.Hour).awaitEnd(false)
	})
	inEachDatabase(t, "it fails during the start", func(t *testing.T, u *url.URL, proxy *faults.Proxy) {
		proxy.SetDown(false)
		var once sync.Once
		proxy.LoseAnswer(func(request []byte) (lose bool) {
			if strings.Contains(string(request), "outbox_migrations") {
				once.Do(func() { lose = true; go proxy.SetDown(true) })
			}
			return lose
		})
		p := startChild(t, Settings{Mode: modeRun, DSN: u.String()}, time.Hour)
		p.await(waiting)
		proxy.SetDown(false)
		p.await(readyLine)
	})
}

func TestWrongSettingsFailAtOnce(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*url.URL){
		"login":     func(u *url.URL) { u.User = url.UserPassword("nobody", "wrong") },
		"database":  func(u *url.URL) { u.Path = "/no_such_database" },
		"parameter": func(u *url.URL) { u.RawQuery += "&keepalives=1" },
		// On most hosts, the attempt with IPv6 is refused first.
		"localhost": func(u *url.URL) { u.Path, u.Host = "/no_such_database", "localhost:"+u.Port() },
		"TLS": func(u *url.URL) {
			u.Host, u.RawQuery = "localhost:"+u.Port(), map[bool]string{true: "ssl-mode=VERIFY_IDENTITY", false: "sslmode=verify-full"}[u.Scheme == "mysql"]
		},
	} {
		inEachDatabase(t, name, func(t *testing.T, u *url.URL, proxy *faults.Proxy) {
			proxy.SetDown(false)
			change(u)
			p := startChild(t, Settings{Mode: modeRun, DSN: u.String(), BackgroundStart: true}, time.Hour)
			p.awaitEnd(false)
			p.lacks("ready ")
		})
	}
}

func TestStopDoesNotHideAnInvalidDSN(t *testing.T) {
	t.Parallel()
	stopped, stop := context.WithCancel(t.Context())
	stop()
	for dsn, want := range map[string]string{
		"mysql://app@db/shop\n":                   "a line end",
		"postgres://app@db/shop?sslmode=allow\r":  "a line end",
		"postgres://app@db/shop?sslmode=possibly": "sslmode",
	} {
		for _, background := range []bool{false, true} {
			s := nodeApplication(Options{})
			s.Mode, s.DSN, s.BackgroundStart = modeRun, dsn, background
			line, err := json.Marshal(s)
			if err != nil {
				t.Fatal(err)
			}
			var out strings.Builder
			ok := Run(stopped, bytes.NewReader(line), &out, "v1")
			if _, failure, _ := strings.Cut(out.String(), "failed "); ok || !strings.Contains(failure, want) {
				t.Errorf("%q, background start %t: success is %t, want %q in:\n%s", dsn, background, ok, want, &out)
			}
		}
	}
}

func TestBackgroundStart(t *testing.T) {
	t.Parallel()
	inEachDatabase(t, "the database returns", func(t *testing.T, u *url.URL, proxy *faults.Proxy) {
		p := startChild(t, Settings{Mode: modeRun, DSN: u.String(), BackgroundStart: true}, 0)
		p.await(readyLine)
		p.await("nothing is delivered until the database is available")
		testkit.Until(t, "attempts after the limit of a normal start", func() bool { return proxy.Refused() > 12 })
		proxy.SetDown(false)
		p.await(delivers)
		p.stop()
		if n := strings.Count(p.text(), readyLine); n != 1 || !p.ok {
			t.Errorf("%d times ready:\n%s", n, p.text())
		}
	})
	inEachDatabase(t, "its name is wrong", func(t *testing.T, u *url.URL, proxy *faults.Proxy) {
		u.Path = "/no_such_database"
		p := startChild(t, Settings{Mode: modeRun, DSN: u.String(), BackgroundStart: true}, 0)
		p.await(readyLine)
		proxy.SetDown(false)
		p.awaitEnd(false)
		p.await("no_such_database")
	})
}

func TestStartWaitsBehindAPooler(t *testing.T) {
	t.Parallel()
	u, proxy := behindProxy(t, testdb.Postgres(t))
	pooler := testdb.NewPgBouncer(t, u.String(), "server_login_retry = 1", "client_login_timeout = 1")
	p := startChild(t, Settings{Mode: modeRun, DSN: pooler.DSN}, time.Hour)
	p.await(waiting)
	proxy.SetDown(false)
	p.await(readyLine)
}

func TestChildTakesAnAddressOnceItIsFree(t *testing.T) {
	t.Parallel()
	var addresses [2]string
	var others [2]net.Listener
	for i := range others {
		addresses[i] = fmt.Sprint("127.0.0.1:", testdb.AssignedPort(t))
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", addresses[i])
		if err != nil {
			t.Fatal(err)
		}
		others[i] = l
	}
	s := Settings{Mode: modeRun, DSN: testdb.Postgres(t), FileText: fmt.Sprintf("{listen: %q, admin: {listen: %q}}", addresses[0], addresses[1])}
	p, stopped := startChild(t, s, time.Hour), startChild(t, s, time.Hour)
	for _, child := range []*parent{p, stopped} {
		child.await(readyLine)
		child.await("another process has the address of the HTTP endpoint")
		child.await("another process has the address of the admin endpoint")
		child.lacks("http://" + addresses[1])
		child.lacks("address=")
	}
	if stopped.stop(); !stopped.ok {
		t.Error(stopped.text())
	}
	for i, path := range []string{"/metrics", "/login"} {
		_ = others[i].Close() // a failure shows below
		p.await([]string{"address=", "url=http://"}[i] + addresses[i])
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addresses[i]+path, nil)
		response, err := http.DefaultClient.Do(request)
		if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
			t.Errorf("GET %s: %v, %v", path, response, err)
		}
	}
}

func TestRejectionIsReportedWithoutAnEndpoint(t *testing.T) {
	t.Parallel()
	dsn := testdb.Postgres(t)
	p := startChild(t, Settings{Mode: modeRun, DSN: dsn}, time.Hour)
	p.await(readyLine)
	db, err := sql.Open("pgx", dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), insertInto["tasks"]); err != nil {
		t.Fatal(err)
	}
	p.await(`error="the handler rejected the task: [masked]`)
	testkit.Eventually(t, func() error {
		const stored = "refused: the handler rejected the task: no such site"
		return db.QueryRowContext(t.Context(), "select 1 from outbox_tasks where status = 'FAILED' and error like $1", stored).Scan(new(int))
	})
}
