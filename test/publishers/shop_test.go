package publishers

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const partitions = 6

// shop is an application with its database and topics, and customers who keep placing orders.
// Each order yields one event for each of the topics PREFIX.placed and PREFIX.paid.
type shop struct {
	*testing.T
	binary string
	dsn    string
	db     *sql.DB
	prefix string

	serving atomic.Pointer[instance]
	orders  atomic.Int64 // the last order number
}

func newShop(t *testing.T, database func(testing.TB) string) *shop {
	t.Helper()
	s := &shop{T: t, binary: os.Getenv("OUTRIDER_TEST_PUBLISHERS"), prefix: fmt.Sprintf("shop-%08x", rand.Uint32())}
	if s.binary == "" {
		t.Skip("run by make test-publishers")
	}
	s.dsn = database(t)
	driver, dsn := "pgx", s.dsn
	if strings.HasPrefix(dsn, "mysql:") {
		driver, dsn = "mysql", testdb.MySQLDriverDSN(t, dsn)
	}
	var err error
	s.db, err = sql.Open(driver, dsn)
	s.must(err)
	t.Cleanup(func() { s.db.Close() })

	client, err := kgo.NewClient(kgo.SeedBrokers(testdb.Kafka(t)))
	s.must(err)
	admin := kadm.NewClient(client)
	t.Cleanup(func() {
		_, _ = admin.DeleteTopics(context.Background(), s.topics()...)
		client.Close()
	})
	_, err = admin.CreateTopics(t.Context(), partitions, 1, nil, s.topics()...)
	s.must(err)
	return s
}

func (s *shop) topics() []string { return []string{s.prefix + ".placed", s.prefix + ".paid"} }

func (s *shop) environment() []string { return append(os.Environ(), "OUTRIDER_DB="+s.dsn) }

func (s *shop) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *shop) count(from string) (n int) {
	s.Helper()
	s.must(s.db.QueryRow("select count(*) from " + from).Scan(&n))
	return n
}

// awaitMore returns when n more rows match.
func (s *shop) awaitMore(n int, from string) {
	s.Helper()
	want := s.count(from) + n
	testkit.Until(s, from, func() bool { return s.count(from) >= want })
}

// process is a running program. The end of its output is logged if the test fails.
type process struct {
	cmd    *exec.Cmd
	exited chan struct{}
}

func (p process) kill() {
	_ = p.cmd.Process.Kill() // fails if it has exited
	<-p.exited
}

func (s *shop) start(program string, args ...string) process {
	s.Helper()
	output, err := os.Create(filepath.Join(s.TempDir(), "output"))
	s.must(err)
	p := process{exec.Command(program, args...), make(chan struct{})}
	p.cmd.Env, p.cmd.Stdout, p.cmd.Stderr = s.environment(), output, output
	s.must(p.cmd.Start())
	go func() {
		_ = p.cmd.Wait()
		close(p.exited)
	}()
	s.Cleanup(func() {
		p.kill()
		output.Close()
		if text, err := os.ReadFile(output.Name()); err == nil && s.Failed() {
			s.Logf("%s:\n%s", p.cmd, text[max(0, len(text)-3000):])
		}
	})
	return p
}

// instance is a running application.
type instance struct {
	process
	address string
}

// deploy starts a Maven module, and returns when it accepts connections.
func (s *shop) deploy(module string, args ...string) *instance {
	s.Helper()
	u, err := url.Parse(s.dsn)
	s.must(err)
	password, _ := u.User.Password()
	driver, port := map[string]string{"mysql": "mysql", "postgres": "postgresql", "postgresql": "postgresql"}[u.Scheme], testdb.AssignedPort(s.T)
	app := &instance{address: fmt.Sprint("127.0.0.1:", port)}
	app.process = s.start("java", append([]string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-Duser.timezone=UTC",
		"-jar", module + "/target/" + module + ".jar", fmt.Sprint("--server.port=", port), "--topic=" + s.prefix,
		"--spring.kafka.bootstrap-servers=" + testdb.Kafka(s.T), "--spring.datasource.url=jdbc:" + driver + "://" + u.Host + u.Path,
		"--spring.datasource.username=" + u.User.Username(), "--spring.datasource.password=" + password}, args...)...)
	testkit.Until(s, module+" listens", func() bool {
		select {
		case <-app.exited:
			s.Fatal(module, " exited")
		default:
		}
		conn, err := net.Dial("tcp", app.address)
		return err == nil && conn.Close() == nil
	})
	return app
}

// placeOrders sends orders to the serving instance until stop is called. A customer places one
// order at a time. Requests can fail, so only the database knows which orders were committed.
func (s *shop) placeOrders() (stop func()) {
	const clients, customersPerClient = 2, 8
	ctx, cancel := context.WithCancel(s.Context())
	var wg sync.WaitGroup
	for client := range clients {
		wg.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				address := fmt.Sprintf("http://%s/orders?id=%d&customer=customer-%d-%d", s.serving.Load().address, s.orders.Add(1), client, rand.N(customersPerClient))
				if response, err := http.Post(address, "", nil); err == nil {
					response.Body.Close()
				}
			}
		})
	}
	stop = func() {
		cancel()
		wg.Wait()
	}
	s.Cleanup(stop)
	return stop
}
