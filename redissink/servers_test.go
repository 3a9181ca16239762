package redissink

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
)

// start runs a server of the test's own, with further arguments, until the test ends.
func start(t *testing.T, port int, args ...string) (*exec.Cmd, *redis.Client) {
	t.Helper()
	return startIn(t, t.TempDir(), port, args...)
}

// startIn is like start, with the server's data in dir.
func startIn(t *testing.T, dir string, port int, args ...string) (*exec.Cmd, *redis.Client) {
	t.Helper()
	testdb.Redis(t) // where that one is, there is the program
	cmd := exec.Command("redis-server", append(args, "--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", dir)...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	c := connect(t, fmt.Sprint("127.0.0.1:", port))
	testkit.Until(t, "the server answers", func() bool { return c.Ping(t.Context()).Err() == nil })
	return cmd, c
}

// A server whose memory is full refuses, and nothing is lost; one that makes room by deleting
// streams gets nothing.
func TestMemoryFull(t *testing.T) {
	port := testdb.AssignedPort(t)
	_, c := start(t, port, "--appendonly", "yes", "--maxmemory", "4mb", "--maxmemory-policy", "noeviction")
	s := opened(t, Config{Addresses: []string{c.Options().Addr}})
	if err := s.Check(t.Context()); err != nil {
		t.Errorf("noeviction: %v", err)
	}
	ms := messages("full", 10_000)
	delivered, full := int64(0), 0
	for _, r := range publish(t, s, ms) {
		switch {
		case r.Status == sink.Delivered:
			delivered++
		case r.Status == sink.Retry && r.Class == sink.ClassThrottled:
			full++
		default:
			t.Fatalf("%v %q %v", r.Status, r.Class, r.Err)
		}
	}
	if n := c.XLen(t.Context(), "full").Val(); n != delivered || full == 0 {
		t.Errorf("%d were delivered and %d refused, and the stream has %d", delivered, full, n)
	}
	if err := c.ConfigSet(t.Context(), "maxmemory-policy", "allkeys-lru").Err(); err != nil {
		t.Fatal(err)
	}
	s = opened(t, Config{Addresses: []string{c.Options().Addr}})
	want(t, "allkeys-lru", publish(t, s, messages("evicted", 1))[0], sink.NotSent, sink.ClassUnreachable)
	if err := s.Check(t.Context()); !strings.Contains(outrider.Hint(err), "noeviction") {
		t.Errorf("allkeys-lru: %v", err)
	}
}

// holdsUntilPersistent expects a server without an append-only file, and gives it one.
func holdsUntilPersistent(t *testing.T, s *Sink, c *redis.Client) {
	t.Helper()
	for _, r := range publish(t, s, messages("held", 3)) {
		want(t, "without persistence", r, sink.NotSent, sink.ClassUnreachable)
		if !strings.Contains(outrider.Hint(r.Err), "replicas: 0") {
			t.Errorf("the error %v has the hint %q", r.Err, outrider.Hint(r.Err))
		}
	}
	if err := s.Check(t.Context()); !strings.Contains(outrider.Hint(err), "appendonly yes") {
		t.Errorf("Check returned %v", err)
	}
	if n := c.XLen(t.Context(), "held").Val(); n != 0 {
		t.Errorf("the stream has %d entries", n)
	}
	if err := c.ConfigSet(t.Context(), "appendonly", "yes").Err(); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the sink resumes", func() bool { return publish(t, s, messages("held", 1))[0].Status == sink.Delivered })
	if n := c.XLen(t.Context(), "held").Val(); n != 1 {
		t.Errorf("the stream has %d entries, want 1", n)
	}
}

func TestServerWithoutPersistenceGetsNothing(t *testing.T) {
	_, c := start(t, testdb.AssignedPort(t))
	holdsUntilPersistent(t, opened(t, Config{Addresses: []string{c.Options().Addr}}), c)
}

func TestServerThatRefusesInfoGetsMessages(t *testing.T) {
	_, c := start(t, testdb.AssignedPort(t), "--rename-command", "INFO", "")
	want(t, "a message", publish(t, opened(t, Config{Addresses: []string{c.Options().Addr}}), messages("a", 1))[0], sink.Delivered, sink.ClassNone)
	if n := c.XLen(t.Context(), "a").Val(); n != 1 {
		t.Errorf("the stream has %d entries, want 1", n)
	}
}

func TestCluster(t *testing.T) {
	_, c := start(t, testdb.AssignedPort(t), "--cluster-enabled", "yes", "--cluster-port", fmt.Sprint(testdb.AssignedPort(t)))
	if err := c.ClusterAddSlotsRange(t.Context(), 0, 16383).Err(); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the cluster is whole", func() bool { return strings.Contains(c.ClusterInfo(t.Context()).Val(), "cluster_state:ok") })
	s := opened(t, Config{Addresses: []string{c.Options().Addr}, Cluster: true})
	if hint := outrider.Hint(s.Check(t.Context())); strings.Contains(hint, "set replicas") {
		t.Errorf("the hint offers a setting that a cluster refuses: %s", hint)
	}
	holdsUntilPersistent(t, s, c)
	if err := s.Check(t.Context()); err != nil {
		t.Fatal(err)
	}
	ms := messages("a", 100)
	for i := range ms {
		ms[i].To = fmt.Sprint("stream-", i%7)
	}
	for _, r := range publish(t, s, ms) {
		want(t, "a message", r, sink.Delivered, sink.ClassNone)
	}
}

// Sentinels tell who the master is, and when another has taken its place: what was on its way
// then is unknown, and what comes later goes there.
func TestSentinel(t *testing.T) {
	first, second, watch := testdb.AssignedPort(t), testdb.AssignedPort(t), testdb.AssignedPort(t)
	master, _ := start(t, first)
	_, replica := start(t, second, "--appendonly", "yes", "--replicaof", fmt.Sprint("127.0.0.1 ", first))
	testkit.Until(t, "the replica has caught up", func() bool {
		return strings.Contains(replica.Info(t.Context(), "replication").Val(), "master_link_status:up")
	})
	conf := filepath.Join(t.TempDir(), "sentinel.conf")
	text := fmt.Sprintf("sentinel monitor shop 127.0.0.1 %d 1\nsentinel down-after-milliseconds shop 60000\nsentinel failover-timeout shop 3000\n", first)
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	_, sentinel := start(t, watch, conf, "--sentinel")
	testkit.Until(t, "the sentinel knows the replica", func() bool {
		return strings.Contains(sentinel.Info(t.Context(), "sentinel").Val(), "slaves=1")
	})
	s := opened(t, Config{Addresses: []string{sentinel.Options().Addr}, Master: "shop", Replicas: 1})
	for _, r := range publish(t, s, messages("a", 100)) {
		want(t, "a message", r, sink.Delivered, sink.ClassNone)
	}
	if err := master.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	// Not before: a master that is only slow would be one that has gone.
	if err := sentinel.Do(t.Context(), "sentinel", "set", "shop", "down-after-milliseconds", "500").Err(); err != nil {
		t.Fatal(err)
	}
	s = opened(t, Config{Addresses: []string{sentinel.Options().Addr}, Master: "shop", Timeout: time.Second})
	left := messages("a", 100)
	testkit.Until(t, "all have arrived", func() bool {
		var again []sink.Message
		for i, r := range publish(t, s, left) {
			if r.Status != sink.Delivered {
				again = append(again, left[i])
			}
			if r.Status == sink.Reject {
				t.Fatal(r.Err)
			}
		}
		left = again
		return len(left) == 0
	})
	if n := replica.XLen(t.Context(), "a").Val(); n < 200 {
		t.Errorf("the new master has %d of 200", n)
	}
}
