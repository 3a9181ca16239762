//go:build linux

package failover

import (
	"fmt"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
)

type postgresPair struct {
	a, b     *server
	conninfo string
}

func newPostgresPair(t *testing.T) *postgresPair {
	t.Helper()
	primary := capturetest.NewCluster(t, "wal_level = replica", "shared_buffers = 16MB", "jit = off",
		"wal_retrieve_retry_interval = 100ms", "logging_collector = on")
	standby := primary.Standby()
	p := &postgresPair{a: newServer(t, postgres, primary.Address()), b: newServer(t, postgres, standby.Address())}
	p.conninfo = p.b.admin.Text("select quote_literal(current_setting('primary_conninfo'))")
	p.a.admin.Run("create user shop", "alter database postgres owner to shop", "create table marker as select 0 as n")
	return p
}

func (p *postgresPair) servers() (a, b *server) { return p.a, p.b }

func (p *postgresPair) catchUp() {
	p.a.admin.Run("begin read write; update marker set n = n + 1; commit")
	p.b.admin.Await("select n = " + p.a.admin.Text("select n from marker") + " from marker")
}

func (p *postgresPair) stopReplication() {
	p.b.admin.Run("alter system set primary_conninfo = ''", "select pg_reload_conf()")
	p.b.admin.Await("select count(*) = 0 from pg_stat_wal_receiver")
}

func (p *postgresPair) startReplication() {
	p.b.admin.Run("alter system set primary_conninfo = "+p.conninfo, "select pg_reload_conf()")
}

func (p *postgresPair) demote() {
	p.a.admin.Run("alter system set default_transaction_read_only = on", "select pg_reload_conf()")
	p.a.admin.SetMaxIdleConns(0) // the server accepts a new connection only after it has signaled the others
	p.a.admin.Await("select current_setting('transaction_read_only')::bool")
	p.a.admin.Await(fmt.Sprintf("select count(*) = 0 from pg_stat_activity where usename = 'shop' and xact_start < '%s'", p.a.admin.Text("select now()::text")))
}

func (p *postgresPair) promote() { p.b.admin.Run("select pg_promote()") }
