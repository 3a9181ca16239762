//go:build linux

package chaos_test

import (
	"database/sql"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// cluster is three broker nodes, and the tables whose events go there.
type cluster struct {
	*servers
	nodes     []string
	addresses []string // host:port of each node
	feeds     []*feed

	healthy func() bool    // reports whether the nodes have recovered
	cut     func(off bool) // separates the first node from the others, or reconnects it
	avoid   func(node int) // moves the consumers away from a node
}

// feed is one table with its writers, two relays, and consumer.
type feed struct {
	name    string
	spec    relaySpec
	writers *writers
	relays  *supervisor
	seen    *tail
}

// newCluster starts the nodes. It creates Outrider's table and that of examples/adopted/events.
func newCluster(t *testing.T, broker string) *cluster {
	t.Helper()
	if os.Getenv("OUTRIDER_TEST_CLUSTERS") != "1" {
		t.Skip("starts three nodes; set OUTRIDER_TEST_CLUSTERS=1")
	}
	c := &cluster{servers: newServers(t), nodes: []string{broker + "1", broker + "2", broker + "3"}}
	for _, name := range []string{"outrider", "adopted"} {
		f := &feed{name: name, spec: relaySpec{Postgres: testdb.Postgres(t), TTL: 10 * time.Second, Grace: time.Second, LogStored: true}}
		db, err := sql.Open("pgx", f.spec.Postgres)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = db.Close() })
		var table *theirs
		if name == "adopted" {
			folder := filepath.Join("..", "..", "examples", "adopted", "events")
			testdb.Script(t, db, filepath.Join(folder, "postgres.sql"))
			t.Setenv("OUTRIDER_DB", "postgres://unused")
			cfg, err := config.Load(filepath.Join(folder, "outrider.yaml"))
			if err != nil {
				t.Fatal(err)
			}
			f.spec.Table, table = cfg.Sources[0].Table, &adoptedEvents
		}
		f.writers = writersTo(t, db, outrider.Postgres, table, 2, 60, crashSeed(t))
		f.writers.pause = 100 * time.Millisecond
		c.feeds = append(c.feeds, f)
	}
	c.up(c.nodes...)
	if t.Failed() {
		t.FailNow()
	}
	for _, node := range c.nodes {
		c.addresses = append(c.addresses, "127.0.0.1:"+c.port(node))
	}
	return c
}

// port returns a port that scripts/servers has chosen.
func (c *cluster) port(key string) string {
	c.t.Helper()
	text, err := os.ReadFile(filepath.Join(c.dir, "ports"))
	if err != nil {
		c.t.Fatal(err)
	}
	_, rest, _ := strings.Cut("\n"+string(text), "\n"+key+"=")
	port, _, _ := strings.Cut(rest, "\n")
	return port
}

// disturb applies each disturbance while the writers commit, and then audits what the consumers received.
func (c *cluster) disturb() {
	first := c.nodes[0]
	for _, f := range c.feeds {
		f.writers.allow(math.MaxInt)
	}
	c.step("rolling restart", func() {
		for i, node := range c.nodes {
			c.avoid(i)
			c.run("stop", node)
			c.delivers("while " + node + " is stopped")
			c.run("start", node)
			await(c.t, patience, node+" to rejoin", c.healthy)
		}
		c.avoid(0)
	})
	c.step("killed node", func() {
		c.run("kill", first)
		c.delivers("while a node is dead")
		c.run("start", first)
	})
	c.step("frozen node", func() {
		c.run("pause", first)
		c.delivers("while a node is frozen")
		c.run("resume", first)
	})
	c.step("node cut off", func() {
		c.cut(true)
		c.delivers("while a node is cut off")
		c.cut(false)
	})
	c.step("lost majority", func() {
		c.run("kill", first, c.nodes[1])
		for _, f := range c.feeds {
			await(c.t, patience, f.name+": a delivery error", func() bool { return len(f.deliveryErrors(c.t)) > 0 })
		}
		c.run("start", first, c.nodes[1])
	})
	for _, f := range c.feeds {
		f.writers.close()
		f.awaitCommitted(c.t, "at the end")
		f.relays.stop()
		want := f.writers.truth(c.t)
		f.seen.mu.Lock()
		found := audit(want, f.writers.rolled, f.seen.got, f.spec.Table == nil)
		f.seen.mu.Unlock()
		if len(found.faults) > 0 {
			c.t.Errorf("%s: %v", f.name, found)
		}
		c.t.Logf("%s: %v; %d duplicates; longest stall %v", f.name, f.writers, found.duplicates, f.seen.longest().Round(time.Second))
	}
}

// step runs one disturbance. It uses new relays, because they connect to the first address, whose node is disturbed.
func (c *cluster) step(name string, disturb func()) {
	for _, f := range c.feeds {
		if f.relays != nil {
			f.relays.stop()
		}
		f.relays = supervise(c.t, f.spec, 2)
		await(c.t, patience, "the relays to join", f.relays.joined)
	}
	defer func() {
		for _, f := range c.feeds {
			if strings.Contains(f.log(c.t), "outrider-secret") {
				c.t.Errorf("%s: a relay logged or stored the password", f.name)
			}
			all := f.deliveryErrors(c.t)
			c.t.Logf("%s: %d delivery errors during the %s", f.name, len(all), name)
			if unnamed := slices.DeleteFunc(all, c.namesNode); len(unnamed) > 0 {
				c.t.Errorf("%s: %d errors during the %s name no node, such as: %s", f.name, len(unnamed), name, unnamed[0])
			}
			if c.t.Failed() {
				f.relays.logs()
			}
		}
	}()
	c.delivers("before the " + name)
	disturb()
	await(c.t, patience, "the cluster to recover from the "+name, c.healthy)
	c.delivers("after the " + name)
}

// delivers waits until 30 more events are committed to each table, and everything up to them has arrived.
func (c *cluster) delivers(when string) {
	c.t.Helper()
	began := time.Now()
	for _, f := range c.feeds {
		before, _ := f.writers.written()
		await(c.t, patience, f.name+": commits "+when, func() bool { n, _ := f.writers.written(); return n >= before+30 })
		f.awaitCommitted(c.t, when)
	}
	c.t.Logf("delivered %s: %v", when, time.Since(began).Round(time.Second))
}

// namesNode reports whether a log line has a node's host and port.
func (c *cluster) namesNode(line string) bool {
	return slices.ContainsFunc(c.addresses, func(address string) bool { return strings.Contains(line, address) })
}

// deliveryErrors returns the log lines with a delivery error that the current relays have reported or stored.
// It omits the events that only wait behind another one.
func (f *feed) deliveryErrors(t testing.TB) (lines []string) {
	t.Helper()
	for line := range strings.Lines(f.log(t)) {
		has := func(text string) bool { return strings.Contains(line, text) }
		if has(" destination="+destination) && has(" error=") && has("\n") && !has(" class=held ") && !has("store operation failed") {
			lines = append(lines, line)
		}
	}
	return lines
}

// awaitCommitted waits until the consumer has every event that is committed now.
func (f *feed) awaitCommitted(t testing.TB, when string) {
	t.Helper()
	f.writers.mu.Lock()
	missing := slices.Collect(maps.Keys(f.writers.known))
	f.writers.mu.Unlock()
	await(t, patience, f.name+": deliveries "+when, func() bool {
		f.seen.mu.Lock()
		defer f.seen.mu.Unlock()
		missing = slices.DeleteFunc(missing, func(id string) bool { return f.seen.distinct[id] })
		return len(missing) == 0
	})
}

// log returns what the current relays have logged.
func (f *feed) log(t testing.TB) string {
	t.Helper()
	var all []byte
	for slot := range 2 {
		text, err := os.ReadFile(f.relays.get(slot).log)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, text...)
	}
	return string(all)
}
