//go:build linux

package failover

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// The subtests share one cluster.
func TestClusterGalera(t *testing.T) {
	g := newGalera(t)
	run := func(name string, test func()) {
		t.Run(name, func(sub *testing.T) {
			g.t = sub
			test()
		})
		g.t = t
	}
	run("Inbox", g.testInbox)
	run("Conflicts", g.testConflicts)
	run("Order", g.testOrder)
	run("Limits", g.testLimits)
	run("Operations", g.testOperations)
	run("Outages", g.testOutages)
}

// clusterPassword is also in testdata/cluster.yaml.
const clusterPassword = "never-in-a-log"

// galera is a cluster of three nodes, numbered from 0.
type galera struct {
	t     *testing.T // of the running subtest
	dir   string
	nodes []*server
	// excluded has the nodes that the writers and the balancer avoid, as after a failed health check.
	excluded [3]atomic.Bool
	turn     atomic.Int64
}

func newGalera(t *testing.T) *galera {
	t.Helper()
	if os.Getenv("OUTRIDER_TEST_CLUSTERS") != "1" {
		t.Skip("starts three nodes: set OUTRIDER_TEST_CLUSTERS=1")
	}
	dir, err := os.MkdirTemp("", "outrider-galera-") //nolint:usetesting // the servers' user cannot enter t.TempDir()
	check(t, err)
	check(t, os.Chmod(dir, 0o755))
	g := &galera{t: t, dir: dir}
	t.Cleanup(func() {
		g.servers("kill", 0, 1, 2)
		check(t, os.RemoveAll(dir))
	})
	g.servers("up", 0, 1, 2)
	for line := range strings.Lines(g.servers("env", 0, 1, 2)) {
		_, dsn, _ := strings.Cut(strings.TrimSpace(line), "=")
		u, err := url.Parse(dsn)
		check(t, err)
		g.nodes = append(g.nodes, &server{address: u.Host, admin: mariaDB.open(t, dsn)})
	}
	g.nodes[0].admin.Run("grant all on *.* to outrider@'127.0.0.1' identified by '" + clusterPassword + "'")
	return g
}

// servers runs a command of scripts/servers.
func (g *galera) servers(command string, nodes ...int) string {
	g.t.Helper()
	cmd := exec.Command("../../scripts/servers", command)
	for _, node := range nodes {
		cmd.Args = append(cmd.Args, fmt.Sprint("galera", node+1))
	}
	cmd.Env = append(os.Environ(), "OUTRIDER_SERVERS_DIR="+g.dir)
	out, err := cmd.CombinedOutput()
	if err != nil {
		g.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// next returns the nodes that are not excluded, in turn. One must remain.
func (g *galera) next() int {
	for {
		if node := g.turn.Add(1) % 3; !g.excluded[node].Load() {
			return int(node)
		}
	}
}

func (g *galera) isolate(node int, isolated bool) {
	g.nodes[node].admin.Run(fmt.Sprintf("set global wsrep_provider_options = 'gmcast.isolate=%d'", map[bool]int{true: 1}[isolated]))
}

func (g *galera) awaitStatus(node int, variable, want string) {
	g.t.Helper()
	await(g.t, func() error {
		var got string
		if err := g.nodes[node].admin.QueryRow("show status like '"+variable+"'").Scan(&variable, &got); err != nil || got == want {
			return err
		}
		return fmt.Errorf("%s of node %d is %s, want %s", variable, node, got, want)
	})
}

// awaitWhole waits until all nodes are synchronized, and uses them again.
func (g *galera) awaitWhole() {
	g.t.Helper()
	for node := range g.nodes {
		g.awaitStatus(node, "wsrep_cluster_size", "3")
		g.awaitStatus(node, "wsrep_local_state_comment", "Synced")
		g.excluded[node].Store(false)
	}
}

// database creates an empty database, and connects to it on each node. Only the admin connections wait for replication.
func (g *galera) database(name string) (nodes []*server) {
	g.nodes[0].admin.Run("create or replace database " + name)
	for _, node := range g.nodes {
		node.admin.Run("set statement wsrep_sync_wait = 1 for select 1") // waits for the new database
		dsn := testdb.MySQLDriverDSN(g.t, "mysql://root@"+node.address+"/"+name)
		nodes = append(nodes, &server{node.address,
			capturetest.Open(g.t, "mysql", dsn+"?wsrep_sync_wait=1"), capturetest.Open(g.t, "mysql", dsn+"?readTimeout=10s").DB})
	}
	return nodes
}

// clusterProcess exports what testdata/cluster.yaml reads.
type clusterProcess struct {
	Database, Address, Receiver string
}

func (p clusterProcess) cli(t *testing.T) cli {
	t.Helper()
	return newCLI(t, "cluster.yaml", p)
}

// start returns when the process has opened its source.
func (p clusterProcess) start(t *testing.T) *relay {
	t.Helper()
	r := &relay{cli: p.cli(t), name: p.Database + "@" + p.Address}
	r.start()
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s:\n%s", r.name, r.log())
		}
		r.stop(syscall.SIGKILL)
	})
	await(t, r.checkStarted)
	return r
}
