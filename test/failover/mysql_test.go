//go:build linux

package failover

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// mysqlPool lends running servers to tests, because starting one takes seconds.
type mysqlPool struct {
	shared func(testing.TB) string

	mu        sync.Mutex
	template  *testdb.MySQLServer
	all, idle []*testdb.MySQLServer
}

var mysqlPools = map[engine]*mysqlPool{mySQL: {shared: testdb.MySQL}, mariaDB: {shared: testdb.MariaDB}}

func (p *mysqlPool) take(t *testing.T, e engine) *testdb.MySQLServer {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) > 0 {
		s := p.idle[0]
		p.idle = p.idle[1:]
		return s
	}
	dir := filepath.Join(workDir, string(e))
	if p.template == nil {
		check(t, os.MkdirAll(dir, 0o700))
		p.template = testdb.InitMySQLServer(t, p.shared(t), dir)
	}
	s := p.template.Copy(t, fmt.Sprint(dir, len(p.all)))
	p.all = append(p.all, s)
	return s
}

// borrow returns a writable server with an empty database and an empty binary log.
func (p *mysqlPool) borrow(t *testing.T, e engine) *testdb.MySQLServer {
	t.Helper()
	s := p.take(t, e)
	if s.Port == 0 {
		s.Start(t, "--innodb-buffer-pool-size=32M", "--sync-binlog=0", "--log-bin-trust-function-creators", "--log-slave-updates",
			"--character-set-server=utf8mb4", "--performance-schema-instrument=wait/%=OFF", "--performance-schema-instrument=memory/%=OFF",
			"--loose-replica-parallel-workers=1")
	}
	admin := e.open(t, s.DSN("mysql"))
	admin.Run("set global read_only = off", "drop database if exists shop", "drop database if exists shop_orders_copies", "create database shop",
		"create user if not exists shop", "grant all on `shop%`.* to shop", "grant process on *.* to shop",
		"grant select on performance_schema.events_transactions_current to shop")
	if _, err := admin.Exec("reset binary logs and gtids"); err != nil { // requires MySQL 8.2
		admin.Run("reset master")
	}
	t.Cleanup(func() {
		for _, statement := range []string{"stop replica", "reset replica all"} {
			_, err := admin.Exec(statement)
			check(t, err)
		}
	})
	return s
}

func (p *mysqlPool) release(servers []*testdb.MySQLServer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, servers...)
}

func (p *mysqlPool) close() {
	for _, s := range p.all {
		s.Kill()
	}
}

type mysqlPair struct {
	a, b      *server
	processes []*testdb.MySQLServer
}

func newMySQLPair(t *testing.T, e engine) *mysqlPair {
	t.Helper()
	p, pool := &mysqlPair{}, mysqlPools[e]
	t.Cleanup(func() { pool.release(p.processes) })
	p.processes = []*testdb.MySQLServer{pool.borrow(t, e), pool.borrow(t, e)}
	p.a, p.b = newServer(t, e, p.processes[0].Address()), newServer(t, e, p.processes[1].Address())
	replicate(p.b, p.processes[0])
	return p
}

func replicate(replica *server, source *testdb.MySQLServer) {
	if source.MariaDB {
		replica.admin.Run("set global gtid_slave_pos = @@gtid_binlog_pos")
	}
	replica.admin.Run("set global read_only = on", fmt.Sprintf(source.Either(
		"change replication source to source_host = '127.0.0.1', source_port = %d, source_user = 'root', source_auto_position = 1",
		"change master to master_host = '127.0.0.1', master_port = %d, master_user = 'root', master_use_gtid = slave_pos"), source.Port), "start replica")
}

func (p *mysqlPair) servers() (a, b *server) { return p.a, p.b }

func (p *mysqlPair) catchUp() {
	either := p.processes[0].Either
	p.b.admin.Await(fmt.Sprintf("select %s('%s', 1) = 0", either("wait_for_executed_gtid_set", "master_gtid_wait"),
		p.a.admin.Text(either("select @@global.gtid_executed", "select @@gtid_binlog_pos"))))
}

func (p *mysqlPair) stopReplication() { p.b.admin.Run("stop replica") }

func (p *mysqlPair) startReplication() { p.b.admin.Run("start replica") }

func (p *mysqlPair) demote() { p.a.admin.Run("set global read_only = on") }

func (p *mysqlPair) promote() {
	p.b.admin.Run("stop replica", "reset replica all", "set global read_only = off")
}

// rejoin makes A a replica of B.
func (p *mysqlPair) rejoin() { replicate(p.a, p.processes[1]) }
