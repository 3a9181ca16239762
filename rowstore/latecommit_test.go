package rowstore_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// commitDelay is a proxy that delivers one COMMIT after its client has stopped waiting.
type commitDelay struct {
	next    atomic.Pointer[func(client net.Conn)] // interrupts the client of the next COMMIT
	release chan struct{}
}

// route returns db with the proxy's address.
func (p *commitDelay) route(t *testing.T, db database) *database {
	t.Helper()
	dsn, err := url.Parse(db.dsn)
	noError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func(target string) {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.forward(client, target)
		}
	}(dsn.Host)
	dsn.Host = listener.Addr().String()
	if db.dialect == outrider.MySQL {
		dsn.RawQuery = "tls=false"
	}
	db.dsn = dsn.String()
	return &db
}

func (p *commitDelay) forward(client net.Conn, target string) {
	defer client.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	go func() {
		defer client.Close()
		_, _ = io.Copy(client, server)
	}()
	for buf := make([]byte, 64<<10); ; {
		n, err := client.Read(buf)
		if err != nil {
			return
		}
		if n < 16 && bytes.Contains(bytes.ToLower(buf[:n]), []byte("commit")) {
			if interrupt := p.next.Swap(nil); interrupt != nil {
				(*interrupt)(client)
				<-p.release
			}
		}
		if _, err := server.Write(buf[:n]); err != nil {
			return
		}
	}
}

// A COMMIT that reaches the server after the relay has begun to repeat it is recognized, and
// the lease remains usable.
func TestLateWriteIsNotTakenForAnother(t *testing.T) {
	blocked := map[outrider.Dialect]string{
		outrider.Postgres: `select count(*) > 0 from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`,
		outrider.MySQL: `select count(*) > 0 from information_schema.processlist
			where db = database() and id <> connection_id() and info like '%row_leases%' and info like '%update%'`,
	}
	for name, open := range map[string]func(testing.TB) *database{"Postgres": onPostgres, "PostgresCanceled": onPostgres, "MySQL": onMySQL, "MariaDB": onMariaDB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := open(t)
			db.exec(t, guardedDDL)
			db.exec(t, `insert into guarded (id, k) values (1, 'a')`)
			proxy := &commitDelay{release: make(chan struct{})}
			release := sync.OnceFunc(func() { close(proxy.release) })
			defer release()
			o := newLeaseOwner(t, proxy.route(t, *db).open(t, guarded(true)))
			p := o.settlement(o.start(), store.Outcome{State: store.Failed, Attempts: 1, Class: "refused"})
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			interrupt := func(client net.Conn) { _ = client.Close() }
			if name == "PostgresCanceled" {
				interrupt = func(net.Conn) { cancel() }
			}
			proxy.next.Store(&interrupt)
			if o.Commit(ctx, p) == nil {
				t.Fatal("the delayed commit was acknowledged")
			}
			repeated := make(chan error, 1)
			go func() { repeated <- o.Commit(t.Context(), p) }()
			db.until(t, "the repeated commit waits", blocked[db.dialect])
			release()
			noError(t, <-repeated)
			db.exec(t, `insert into guarded (id, k) values (2, 'b')`)
			o.expectDelivery("2")
			db.expectStatuses(t, "FAILED PUBLISHED")
		})
	}
}
