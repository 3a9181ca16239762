//go:build linux

package failover

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// clusterTable is an outbox table in a database of its own, with its application, receiver and processes.
type clusterTable struct {
	name    string // of the database, and of the directory in examples/adopted
	sets    string
	ordered bool
	insert  func(event) string

	application
	cluster   *galera
	nodes     []*server
	receiver  *receiver
	processes []*relay
	conflicts atomic.Int64
}

// install creates the tables on one node.
func (c *clusterTable) install(g *galera) {
	c.t, c.cluster, c.nodes, c.receiver = g.t, g, g.database(c.name), newReceiver(g.t, []string{"first"})
	db := c.nodes[0].admin
	db.Run(source{mariaDB, rowLayout}.schema()...)
	db.Run("create table aggregates (id int primary key, version int not null) select seq id, 0 version from seq_0_to_99")
	if c.sets == "rows" {
		testdb.Script(c.t, db.DB, "../../examples/adopted/"+c.name+"/mysql.sql")
	}
	if c.name == "websites" { // the receiver needs the task's number
		db.Run("alter table website_category_classification_outbox add payload text")
	}
	c.process(c.nodes[0].address).cli(c.t).run("migrate", "up", "--set", c.sets)
}

func (c *clusterTable) process(address string) clusterProcess {
	return clusterProcess{c.name, address, c.receiver.url + "/first"}
}

// commit writes an event on any available node, and repeats the transaction after a conflict.
func (c *clusterTable) commit(key int) (event, error) {
	e := event{int(c.last.Add(1)), key}
	for {
		err := c.attempt(c.nodes[c.cluster.next()], e)
		if !errors.Is(err, &mysql.MySQLError{Number: 1213}) {
			return e, err
		}
		c.conflicts.Add(1)
	}
}

func (c *clusterTable) attempt(s *server, e event) error {
	tx, err := s.app.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	for _, statement := range []string{
		fmt.Sprint("update aggregates set version = version + 1 where id = ", e.key),
		c.insert(e),
		fmt.Sprintf("insert into ledger values (%d, %d)", e.n, e.key),
	} {
		if _, err := tx.Exec(statement); err != nil {
			return err
		}
	}
	return tx.Commit()
}

// load writes three consecutive events of a key at a time, each on another node.
func (c *clusterTable) load(stopped *atomic.Bool) {
	for ; !stopped.Load(); time.Sleep(300 * time.Millisecond) {
		key := rand.IntN(keysPerWriter)
		for range 3 {
			_, _ = c.commit(key) // the ledger shows which ones committed
		}
	}
}

// awaitProgress waits until new events have arrived. They have other keys than those of load.
func (c *clusterTable) awaitProgress() {
	c.t.Helper()
	events := make([]event, 3*keysPerWriter)
	for i := range events {
		await(c.t, func() (err error) {
			events[i], err = c.commit(keysPerWriter + i/3)
			return err
		})
	}
	c.awaitDelivery(events)
}

func (c *clusterTable) awaitDelivery(events []event) {
	c.t.Helper()
	await(c.t, func() error {
		for _, p := range c.processes {
			p.running() // fails the test if the process has exited
		}
		if err := c.receiver.checkComplete(events); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		return nil
	})
}

func (c *clusterTable) verify() {
	c.t.Helper()
	ledger := c.ledger(&server{app: c.nodes[0].admin.DB})
	c.awaitDelivery(ledger)
	check(c.t, c.receiver.checkIdentity(ledger))
	if c.ordered {
		check(c.t, c.receiver.checkOrder(ledger))
	}
	c.t.Logf("%s: %d committed, %d duplicates, %d conflicts of the writer", c.name, len(ledger), len(c.receiver.received())-len(ledger), c.conflicts.Load())
}

// Each table has one process on node 0, and one behind a balancer that spreads its connections over all nodes.
func TestClusterGalera(t *testing.T) {
	g := newGalera(t)
	balancer := faults.NewProxy(t, g.nodes[0].address)
	balancer.Route(func() string { return g.nodes[g.next()].address })
	tables := []*clusterTable{
		{name: "events", sets: "stream", ordered: true, insert: source{mariaDB, rowLayout}.insert},
		{name: "tasks", sets: "tasks", insert: source{mariaDB, tasks}.insert},
		{name: "orders", sets: "rows", ordered: true, insert: func(e event) string {
			return fmt.Sprintf(`insert into order_outbox (event_id, aggregate_type, aggregate_id, event_type, payload, status)
				values (uuid(), 'order', '%d', 'Placed', '%d', 'PENDING')`, e.key, e.n)
		}},
		{name: "websites", sets: "rows", insert: func(e event) string {
			return fmt.Sprintf(`insert into website_category_classification_outbox (id, website_id, status, attempt_count, created_at, version, payload)
				values (unhex(md5(%d)), unhex(md5(-%[1]d)), 'PENDING', 0, now(6), 0, '%[1]d')`, e.n)
		}},
	}
	for _, c := range tables {
		c.install(g)
		c.processes = []*relay{c.process(g.nodes[0].address).start(t), c.process(balancer.Addr()).start(t)}
	}
	var writers sync.WaitGroup
	var stopped atomic.Bool
	stop := func() {
		stopped.Store(true)
		writers.Wait()
	}
	t.Cleanup(stop)
	for _, c := range tables {
		writers.Go(func() { c.load(&stopped) })
	}
	progress := func(state string) {
		began := time.Now()
		for _, c := range tables {
			c.awaitProgress()
		}
		t.Logf("%s: all tables delivered after %v", state, time.Since(began).Round(time.Millisecond))
	}
	// outage requires delivery both without the node and after its return.
	outage := func(state string, node int, begin, end func()) {
		begin()
		g.excluded[node].Store(true)
		g.awaitStatus((node+1)%3, "wsrep_cluster_size", "2")
		progress(fmt.Sprint("node ", node, " ", state))
		end()
		g.awaitWhole()
		progress(fmt.Sprint("node ", node, " back"))
	}
	command := func(name string, node int) func() { return func() { g.servers(name, node) } }

	progress("start")
	outage("frozen", 0, command("pause", 0), command("resume", 0))
	for node := range g.nodes {
		outage("stopped", node, command("stop", node), command("start", node))
	}
	outage("killed", 0, command("kill", 0), command("start", 0))
	outage("cut off", 0, func() { g.isolate(0, true) }, func() { g.isolate(0, false) })

	g.servers("pause", 1, 2)
	g.awaitStatus(0, "wsrep_cluster_status", "non-Primary")
	for _, c := range tables {
		await(t, func() error {
			if !strings.Contains(c.processes[0].log(), "node "+g.nodes[0].address+": Error 1047") {
				return fmt.Errorf("no error of %s names the node", c.name)
			}
			return nil
		})
	}
	g.servers("resume", 1, 2)
	g.awaitWhole()
	progress("majority restored")

	stop()
	for _, c := range tables {
		c.verify()
	}
}
