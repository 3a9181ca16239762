package myorder_test

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// A privateServer is for tests that change global settings or kill the server.
type privateServer struct {
	*testdb.MySQLServer
	t *testing.T
}

func newPrivateServer(shared *outbox) *privateServer {
	s := &privateServer{testdb.InitMySQLServer(shared.t, shared.dsn, shared.t.TempDir()), shared.t}
	s.t.Cleanup(s.Kill)
	s.start()
	return s
}

func (s *privateServer) start() {
	s.Start(s.t, "--innodb-autoinc-lock-mode=2", "--local-infile", "--event-scheduler")
}

// run runs a subtest on a new database.
func (s *privateServer) run(name string, test func(*privateServer, *outbox)) {
	s.t.Run(name, func(t *testing.T) {
		database := strings.ToLower(name)
		if _, err := open(t, s.DSN("mysql")).Pool.Exec("create database " + database); err != nil {
			t.Fatal(err)
		}
		test(s, newOutbox(t, s.DSN(database)))
	})
}

func TestPrivateServer(t *testing.T) {
	if os.Getenv("OUTRIDER_CRASH") != "long" {
		t.Skip("starts database servers; run make crash")
	}
	bothServers(t, func(_ *testing.T, shared *outbox) {
		s := newPrivateServer(shared)
		s.run("BulkStatements", testBulkStatements)
		s.run("ScheduledEvent", testScheduledEvent)
		s.run("WaitingCommit", testWaitingCommit)
		s.run("Crash", testCrash)
		s.run("ReadOnly", testReadOnly)
		s.run("Replication", func(s *privateServer, o *outbox) { testReplication(s, newPrivateServer(o), o) })
		if !s.MariaDB {
			s.run("GroupReplication", testGroupReplication)
		}
	})
}

func testBulkStatements(_ *privateServer, o *outbox) {
	o.wantBlockedInsertSelect()
	mysql.RegisterReaderHandler(o.dsn, func() io.Reader { return strings.NewReader("1\n2\n3\n") })
	defer mysql.DeregisterReaderHandler(o.dsn)
	g := o.newGate()
	o.wantReservedID(g, func() func() {
		return o.background(o.session(), "load data local infile 'Reader::"+o.dsn+"' into table outbox_events (@n) "+
			"set aggregate_type = 'a', aggregate_id = 'k', event_type = if(@n = 3, "+g.pass+", 0)")
	})
}

func testScheduledEvent(_ *privateServer, o *outbox) {
	g := o.newGate()
	o.wantReservedID(g, func() func() {
		o.exec("create event enqueue on schedule at now() do " + insertInto + "values ('a', 'k', 'T'), ('a', 'k', " + g.pass + ")")
		return func() {}
	})
}

// The commit waits before the binary log, and then between the binary log and the storage engine.
func testWaitingCommit(s *privateServer, o *outbox) {
	if s.MariaDB {
		o.exec("set global rpl_semi_sync_master_wait_point = 'AFTER_SYNC', global rpl_semi_sync_master_timeout = 600000")
	} else {
		o.exec("install plugin rpl_semi_sync_source soname 'semisync_source.so'", "set global rpl_semi_sync_source_timeout = 600000")
	}
	semiSync := "set global rpl_semi_sync_" + s.Either("source", "master") + "_enabled = "
	for _, c := range []struct{ block, state, release string }{
		{"flush tables with read lock", "Waiting for % lock", "unlock tables"},
		{semiSync + "on", "Waiting for semi-sync%", semiSync + "off"},
	} {
		slow, late := o.begin()
		o.exec(insertOne)
		o.drain()
		admin := o.session()
		o.run(admin, c.block)
		wait := o.background(slow, "commit")
		o.untilState(c.state)
		o.wantOpen(late)
		o.run(admin, c.release)
		wait()
		o.wantNext(late)
	}
}

func testCrash(s *privateServer, o *outbox) {
	restart := func() {
		s.Kill()
		s.start()
		testkit.Until(o.t, "the sequencer has reconnected", func() bool { return o.seq.Check(o.t.Context()) == nil })
	}
	o.begin()
	prepared := o.run(o.session(), "xa start 'x'", insertOne, "xa end 'x'", "xa prepare 'x'")
	o.exec(insertOne)
	o.wantOpen(prepared-1, prepared)
	o.begin() // the server may allocate this ID again
	restart()
	o.wantNext(o.exec(insertOne))
	testkit.Until(o.t, "only the prepared transaction has a gap", func() bool {
		o.closeGaps(1)
		return !o.seq.View().Pending(prepared - 1)
	})
	o.wantOpen(prepared)
	o.exec("xa commit 'x'")
	o.wantNext(prepared)
	o.wantComplete()

	// The counter survives although no row shows it.
	o.run(o.session(), "begin", insertOne, "rollback", "delete from outbox_events")
	restart()
	o.wantNext(o.exec(insertOne))
	o.closeGaps(0)
	o.wantWarning()
}

func testReadOnly(_ *privateServer, o *outbox) {
	o.drain()
	o.exec("set global read_only = on")
	err := o.seq.Check(o.t.Context())
	o.exec("set global read_only = off")
	if err == nil || !containsAll(err.Error()+outrider.Hint(err), "read-only", "primary") {
		o.t.Fatalf("got %v", err)
	}
	o.wantNext(o.exec(insertOne))
}

// The sequencer runs on a writable replica, which cannot see the transactions of its source.
func testReplication(source, replica *privateServer, o *outbox) {
	admin := open(o.t, replica.DSN("mysql")).Pool
	o.run(admin, "create database "+o.database())
	r := newOutbox(o.t, replica.DSN(o.database()))
	from := fmt.Sprintf("change replication source to source_host = '127.0.0.1', source_port = %d, source_user = 'root', source_auto_position = 1", source.Port)
	var executed string
	o.must(o.q.Row([]any{&executed}, source.Either("select @@gtid_executed", "select @@gtid_binlog_pos")))
	if source.MariaDB {
		from = fmt.Sprintf("change master to master_host = '127.0.0.1', master_port = %d, master_user = 'root', master_use_gtid = slave_pos", source.Port)
	}
	r.exec(fmt.Sprintf(source.Either("set global gtid_purged = '+%s'", "set global gtid_slave_pos = '%s'"), executed), from, "start replica")
	replicated := func(id int64) {
		testkit.Until(r.t, "the row has been replicated", func() bool { return r.number("select count(*) from outbox_events where id = ?", id) == 1 })
	}
	slow, late := o.begin()
	rolledBack := o.hole()
	replicated(rolledBack + 1)
	r.wantOpen(late, rolledBack)
	r.wantWarning("applies changes from another server", "sole_writer")
	o.run(slow, "commit")
	replicated(late)
	r.wantNext(late)

	r.exec("update outbox_stream set sole_writer = 1")
	r.closeGaps(0)
	r.wantWarning()

	// A promoted replica needs no setting, and neither does a source.
	r.exec("update outbox_stream set sole_writer = 0", "stop replica")
	r.hole()
	r.closeGaps(0)
	r.wantComplete()
	r.exec("start replica io_thread")
	o.closeGaps(0)
	o.wantWarning()
}

func testGroupReplication(s *privateServer, o *outbox) {
	o.exec("install plugin group_replication soname 'group_replication.so'",
		"set global group_replication_group_name = 'aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa'",
		"set global group_replication_single_primary_mode = off")
	for _, err := range []error{o.seq.Check(o.t.Context()), myorder.CheckServer(o.q)} {
		if err == nil || !containsAll(err.Error()+outrider.Hint(err), "multi-primary", "single-primary mode") {
			o.t.Fatalf("got %v", err)
		}
	}
	// With this communication stack, the group opens no port of its own.
	o.exec("set global group_replication_single_primary_mode = on", "set global group_replication_communication_stack = 'MYSQL'",
		fmt.Sprintf("set global group_replication_local_address = '127.0.0.1:%d'", s.Port), "set global group_replication_bootstrap_group = on",
		"start group_replication user = 'root'")
	testkit.Until(o.t, "the member is the primary", func() bool { return o.number("select @@read_only") == 0 })
	o.hole()
	o.closeGaps(0)
	o.wantWarning()
}
