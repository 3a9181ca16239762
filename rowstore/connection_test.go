package rowstore_test

import (
	"context"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/onetype"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// readOnlySwitch returns a function that decides whether the sessions that stores
// open from then on are read-only. Existing sessions keep their mode.
func readOnlySwitch(t *testing.T, db *database) func(on string) {
	t.Helper()
	if db.dialect == outrider.Postgres {
		return func(on string) {
			db.exec(t, `begin read write; alter database `+testdb.DatabaseName(t, db.dsn)+` set default_transaction_read_only = `+on+`; commit`)
		}
	}
	variable := "transaction_read_only"
	if strings.Contains(db.text(t, `select version()`), "MariaDB") {
		variable = "tx_read_only"
	}
	db.exec(t, `create table failover (demoted int)`)
	db.exec(t, `insert into failover values (false)`)
	u, err := url.Parse(db.dsn)
	if err != nil {
		t.Fatal(err)
	}
	query := u.Query()
	query.Set(variable, "(select demoted from failover)") // the driver sets it on each new connection
	u.RawQuery = query.Encode()
	db.dsn = u.String()
	return func(on string) { db.exec(t, `update failover set demoted = `+on) }
}

func TestReadOnlyConnectionsAreDiscarded(t *testing.T) {
	onTasks(t, func(t *testing.T, db *database, _ *outrider.Outbox) {
		if db.dialect == outrider.SQLite {
			return // it has no failover
		}
		ctx, setReadOnly := t.Context(), readOnlySwitch(t, db)
		u, err := url.Parse(db.dsn)
		if err != nil {
			t.Fatal(err)
		}
		proxy := faults.NewProxy(t, u.Host)
		u.Host = strings.Replace(proxy.Addr(), "127.0.0.1", u.Hostname(), 1) // TLS verifies the name
		db.dsn = u.String()

		db.exec(t, shopDDL[db.dialect])
		db.exec(t, `insert into outbox_tasks (task_type) values ('mail')`)
		s, q := db.open(t, shop), db.tasks(t, rowstore.OutboxTasks, time.Hour)
		running := take(t, q)
		// With this TTL every renewal writes.
		params := store.JoinParams{Relay: "relay", TTL: 3 * time.Microsecond, Grace: time.Microsecond, Destinations: []store.Destination{{Name: "main"}}}
		ses, err := s.Join(ctx, params)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ses.Leave(context.Background()) })

		for name, call := range map[string]func() error{
			"join": func() error {
				other, err := s.Join(ctx, params)
				if err != nil {
					return err
				}
				return other.Leave(ctx)
			},
			"renew lease": func() error { _, err := ses.Renew(ctx, nil); return err },
			"take task":   func() error { _, _, err := onetype.Take(ctx, q, onetype.Params{Type: "other"}); return err },
			"renew task":  func() error { _, err := q.Renew(ctx, running); return err },
		} {
			t.Run(name, func(t *testing.T) {
				setReadOnly("true")
				proxy.Cut()
				var err error
				for range 10 { // the first calls find broken connections
					err = call()
				}
				if err == nil || !strings.Contains(err.Error(), "25006") {
					t.Fatalf("error = %v, want SQLSTATE 25006", err)
				}
				setReadOnly("false")
				if err := call(); err != nil {
					t.Errorf("after the failover: %v", err)
				}
			})
		}
	}, "Postgres", "MySQL")
}
