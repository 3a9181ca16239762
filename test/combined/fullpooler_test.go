package combined

import (
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestProcessContinuesBehindAPoolerThatQueues(t *testing.T) {
	t.Parallel()
	testkit.Timed(t, "the timeout of a queued login")
	for _, spare := range testkit.Form([]int{2}, []int{2, 3}) {
		eachLayout(t, []layout{postgresStream}, func(t *testing.T, g *guest) {
			if g.db.Dialect == "postgres" {
				g.dsn = testdb.NewPgBouncer(t, g.dsn, "pool_mode = session", fmt.Sprint("default_pool_size = ", g.dedicated+spare)).DSN + "&connect_timeout=3"
			} else {
				g.limitConnections(g.dedicated+spare, func(client net.Conn) { _, _ = io.Copy(io.Discard, client) })
			}
			g.deliverWithFewConnections(spare)
		})
	}
}

func TestProcessContinuesBehindAPoolerThatRefuses(t *testing.T) {
	t.Parallel()
	eachLayout(t, []layout{postgresStream, mysqlRows}, func(_ *testing.T, g *guest) {
		g.limitConnections(g.dedicated+2, func(client net.Conn) {
			if g.db.Dialect != "postgres" {
				const packet = "\xff\x29\x23#HY000no vacancy" // error 9001
				_, _ = client.Write(append([]byte{byte(len(packet)), 0, 0, 0}, packet...))
				return
			}
			server := pgproto3.NewBackend(client, client)
			_, _ = server.ReceiveStartupMessage()
			server.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "XX000", Message: "(EMAXCONNSESSION) max clients reached in session mode"})
			_ = server.Flush()
		})
		g.deliverWithFewConnections(2)
	})
}

// deliverWithFewConnections expects all events and tasks, and a report if the pool is below its idle size.
func (g *guest) deliverWithFewConnections(pool int) {
	g.prepare()
	g.add("plain", 200, true)
	g.startRelay()
	g.awaitReceipts("/events", 200)
	g.awaitReceipts("/tasks", 200)
	if pool < 3 {
		g.awaitStatus("refuses further connections")
	}
}

// awaitStatus returns the output of a separate status command, once that contains text.
func (g *guest) awaitStatus(text string) (output string) {
	testkit.Eventually(g.t, func() error {
		if output = g.local(grants.Viewer, "status").stdout; !strings.Contains(output, text) {
			return fmt.Errorf("no %q in:\n%s", text, output)
		}
		return nil
	})
	return output
}

// limitConnections puts a proxy before the database, which passes the connections beyond limit to surplus.
func (g *guest) limitConnections(limit int, surplus func(client net.Conn)) {
	address, err := url.Parse(g.dsn)
	check(g.t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(g.t, err)
	g.t.Cleanup(func() { _ = listener.Close() })
	target, open := address.Host, make(chan struct{}, limit)
	address.Host = listener.Addr().String()
	g.dsn = address.String()
	serve := func(client net.Conn) {
		defer client.Close()
		select {
		case open <- struct{}{}:
			forwardConnection(client, target)
			<-open
		default:
			surplus(client)
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go serve(client)
		}
	}()
}

func forwardConnection(client net.Conn, target string) {
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	go func() {
		defer client.Close()
		_, _ = io.Copy(client, server)
	}()
	_, _ = io.Copy(server, client)
}
