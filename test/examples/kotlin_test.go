package examples

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/test/slowapi"
)

// The directory kotlin has the tests of the starter that need Kotlin, R2DBC or Kotest.
func TestSpringInKotlin(t *testing.T) {
	testkit.FullOnly(t, "the starter's tests in Java")
	t.Parallel()
	d := deploySpring(t, "orders", testdb.Postgres)
	d.dir = t.TempDir()
	d.must(os.CopyFS(d.dir, os.DirFS("kotlin")))
	_, address, _ := strings.Cut(d.dsn, "://")
	address, _, _ = strings.Cut(address, "?")
	d.env = append(d.env, "SPRING_R2DBC_URL=r2dbc:postgresql://"+address)
	report := string(d.output("mvn", "--batch-mode", "--no-transfer-progress", "test"))
	for _, class := range []string{"PayloadTest", "TransactionTest", "LeafModeTest", "RootModeTest"} {
		if !strings.Contains(report, "Running cases."+class) {
			t.Errorf("%s has not run:\n%s", class, report)
		}
	}
}

func TestSpringSlowAPIRestarts(t *testing.T) {
	testkit.FullOnly(t, "the starter's ShutdownTest")
	testkit.Timed(t, "calls that end within the shutdown wait")
	t.Parallel()
	d, api := deploySpring(t, "websites", testdb.MySQL), slowapi.NewProvider(t)
	app := slowapi.Application{
		DB: d.db, Completed: slowapi.InOutboxTasks, Slots: 4,
		Add: func(site, _ string) { d.post(http.StatusOK, "/imports?urls="+site, "") },
	}
	slowapi.RunRestarts(t, api, app, func() func() {
		instance := d.startWebsites(api)
		return func() {
			d.must(instance.Process.Signal(syscall.SIGTERM))
			<-instance.exited
		}
	})
}

// The scenario of TestSpringSlowAPI has a refused and a lost connection.
func TestSpringSlowAPIOtherNetworkErrors(t *testing.T) {
	testkit.FullOnly(t, "TestSpringSlowAPI")
	t.Parallel()
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the server notices a closed connection only after the body
		<-r.Context().Done()
	}))
	t.Cleanup(silent.Close)
	untrusted := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(untrusted.Close)
	const held = "attempts = 0 and error like '%unreachable%'"
	for name, c := range map[string]struct{ url, setting, want string }{
		"unknown host":    {"http://classifier.invalid", "", held},
		"certificate":     {untrusted.URL, "", held},
		"connect timeout": {"http://" + fullListener(t), "--spring.http.clients.connect-timeout=1s", held},
		"read timeout":    {silent.URL, "--spring.http.clients.read-timeout=2s", "attempts = 1 and error like '%the API call failed%'"},
	} {
		t.Run(name, func(t *testing.T) {
			d := deploySpring(t, "websites", testdb.MySQL)
			hosts := filepath.Join(t.TempDir(), "hosts") // replaces DNS
			d.must(os.WriteFile(hosts, []byte("127.0.0.1 localhost\n"), 0o600))
			d.env = append(d.env, "CLASSIFIER_URL="+c.url, "JAVA_TOOL_OPTIONS=-Djdk.net.hosts.file="+hosts)
			d.startSpring(strings.Fields(c.setting)...)
			d.addWebsites(0, 1)
			d.await(1, "outbox_tasks where status = 'PENDING' and "+c.want)
		})
	}
}

// fullListener returns an address at which connections time out, because its queue is full.
func fullListener(t *testing.T) string {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	socket, err := listener.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if controlErr := socket.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) }); controlErr != nil || err != nil {
		t.Fatal(controlErr, err)
	}
	for {
		conn, err := net.DialTimeout("tcp", listener.Addr().String(), time.Second)
		if err != nil {
			return listener.Addr().String()
		}
		t.Cleanup(func() { conn.Close() })
	}
}

// The application has JPA, and starts without its database with the properties of the reference.
func TestSpringStartsWithoutItsDatabase(t *testing.T) {
	testkit.FullOnly(t, "the starter's DatabaseWaitTest")
	t.Parallel()
	d := deploySpring(t, "websites", testdb.MySQL)
	arguments := []string{
		fmt.Sprintf("--spring.datasource.url=jdbc:mysql://127.0.0.1:%d/websites", testdb.AssignedPort(t)), "--classifier.url=http://" + d.address,
		"--spring.sql.init.mode=never", "--spring.jpa.database-platform=org.hibernate.dialect.MySQLDialect", "--spring.jpa.hibernate.ddl-auto=none",
	}
	app := d.start("java", d.javaArguments(arguments...)...)
	d.child(app)
	d.must(app.Process.Signal(syscall.SIGTERM))
	if <-app.exited; strings.Contains(app.output.String(), "was unavailable for") {
		t.Errorf("SIGTERM has not ended the wait:\n%s", app.output)
	}
	d.startSpring(append(arguments, "--outrider.embedded.background-start=true")...)
}
