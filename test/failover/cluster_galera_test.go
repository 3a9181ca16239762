//go:build linux

package failover

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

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
	db.Run("create table aggregates (id int primary key, version int not null) select seq id, 0 version from seq_0_to_99",
		"alter table ledger add version int not null")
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
	for {
		e, err := c.attempt(c.nodes[c.cluster.next()], key)
		if !isConflict(err) {
			return e, err
		}
		c.conflicts.Add(1)
	}
}

// attempt numbers the event after it has updated the aggregate, so the numbers of a key follow its versions.
func (c *clusterTable) attempt(s *server, key int) (e event, _ error) {
	err := transact(s.app, func(tx *sql.Tx) error {
		if _, err := tx.Exec(fmt.Sprint("update aggregates set version = version + 1 where id = ", key)); err != nil {
			return err
		}
		e = event{int(c.last.Add(1)), key}
		if _, err := tx.Exec(c.insert(e)); err != nil {
			return err
		}
		_, err := tx.Exec(fmt.Sprintf("insert into ledger select %d, id, version from aggregates where id = %d", e.n, key))
		return err
	})
	return e, err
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

var (
	nodeFailure = regexp.MustCompile(`Error (1047|1180|1205)|invalid connection|stopped responding`)
	hostAndPort = regexp.MustCompile(`127\.0\.0\.1:\d+`)
)

// verifyClaims requires that each run of a task in system A's table had its own committed claim,
// and that a repeated task is older than its expired claims.
func (c *clusterTable) verifyClaims() {
	c.t.Helper()
	runs := map[int]int{}
	for _, got := range c.receiver.received() {
		runs[got.n]++
	}
	for n, count := range runs {
		if count > 1 && c.nodes[0].admin.Text(fmt.Sprintf(`select count(*) from website_category_classification_outbox
			where payload = '%d' and attempt_count >= %d and attempted_at >= created_at + interval 10 * (%[2]d - 1) second`, n, count)) != "1" {
			c.t.Errorf("task %d ran %d times without waiting for stuck_after", n, count)
		}
	}
}

func (c *clusterTable) verify() {
	c.t.Helper()
	ledger := c.ledger(&server{app: c.nodes[0].admin.DB})
	c.awaitDelivery(ledger)
	check(c.t, c.receiver.checkIdentity(ledger))
	if c.ordered {
		if n := c.nodes[0].admin.Text(`select count(*) from (select version, row_number() over (partition by event_key order by n) place from ledger) l
			where version <> place`); n != "0" {
			c.t.Fatalf("%s: the numbers of %s events do not follow the versions", c.name, n)
		}
		check(c.t, c.receiver.checkOrder(ledger))
	}
	if c.name == "websites" {
		c.verifyClaims()
	}
	for _, p := range c.processes {
		for line := range strings.Lines(p.log()) {
			if strings.Contains(line, clusterPassword) || strings.Contains(line, "long transactions") || nodeFailure.MatchString(line) && !hostAndPort.MatchString(line) {
				c.t.Errorf("%s has logged a password, wrong advice, or a failure without the address: %s", p.name, line)
			}
		}
	}
	c.t.Logf("%s: %d committed, %d duplicates, %d conflicts of the writer", c.name, len(ledger), len(c.receiver.received())-len(ledger), c.conflicts.Load())
}

// clusterTables returns the row layout, outbox_tasks, and the tables of systems B and A.
func clusterTables() []*clusterTable {
	return []*clusterTable{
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
}

// Writers on all nodes compete for one key, and follow the advice of doctor.
func (g *galera) testOrder() {
	t := g.t
	for _, c := range clusterTables() {
		if !c.ordered {
			continue
		}
		c.install(g)
		c.processes = []*relay{c.process(g.nodes[1].address).start(t), c.process(g.nodes[2].address).start(t)}
		var writers sync.WaitGroup
		for range 4 {
			writers.Go(func() {
				for range 75 {
					if _, err := c.commit(0); err != nil {
						t.Error(err)
					}
				}
			})
		}
		writers.Wait()
		if c.verify(); c.conflicts.Load() == 0 {
			t.Errorf("%s: the writers did not compete", c.name)
		}
	}
}

// Each table has one process on node 0, and one behind a balancer that spreads its connections over all nodes.
func (g *galera) testOutages() {
	t := g.t
	balancer := faults.NewProxy(t, g.nodes[0].address)
	balancer.Route(func() string { return g.nodes[g.next()].address })
	tables := clusterTables()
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

	// reported runs begin, and waits until each process on node 0 has logged a new error with that address.
	reported := func(begin func()) func() {
		return func() {
			var offsets []int
			for _, c := range tables {
				offsets = append(offsets, len(c.processes[0].log()))
			}
			begin()
			for i, c := range tables {
				await(t, func() error {
					if !strings.Contains(c.processes[0].log()[offsets[i]:], g.nodes[0].address) {
						return fmt.Errorf("no error of %s names the node", c.name)
					}
					return nil
				})
			}
		}
	}
	// freeze stops node 0 while both workers of system A are full. The outcomes of one are lost, so its tasks run again.
	freeze := func() {
		c := tables[3]
		c.receiver.hold(func() {
			for range 2 * 8 {
				_, err := c.commit(2 * keysPerWriter)
				check(t, err)
			}
			c.nodes[0].admin.Await("select count(*) = 2 * 8 from website_category_classification_outbox where status = 'PROCESSING'")
			g.servers("pause", 0)
		})
	}

	progress("start")
	outage("frozen", 0, reported(freeze), command("resume", 0))
	for node := range g.nodes {
		outage("stopped", node, command("stop", node), command("start", node))
	}
	outage("killed", 0, command("kill", 0), command("start", 0))
	outage("cut off", 0, reported(func() { g.isolate(0, true) }), func() { g.isolate(0, false) })

	reported(func() { g.servers("pause", 1, 2) })()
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
