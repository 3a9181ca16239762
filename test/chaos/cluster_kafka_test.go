//go:build linux

package chaos_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
)

// TestClusterKafka delivers to topics with three replicas while the nodes of a cluster fail.
func TestClusterKafka(t *testing.T) {
	c := newCluster(t, "kafka")
	cl := newClient(t, c.addresses[2])
	t.Cleanup(cl.Close)
	for _, f := range c.feeds {
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 6, 3, nil, f.name); err != nil {
			t.Fatal(err)
		}
		f.spec.Kafka, f.spec.Topic = strings.Join(c.addresses, ","), f.name
		f.seen = followTopic(t, c.addresses[2], f.name, kgo.MetadataMinAge(250*time.Millisecond), kgo.MetadataMaxAge(time.Second),
			kgo.RequestTimeoutOverhead(2*time.Second))
	}
	// all reports whether every partition satisfies a condition, according to the third node.
	all := func(cond func(kmsg.MetadataResponseTopicPartition) bool) bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, cl.SeedBrokers()[0])
		if err != nil {
			return false
		}
		for _, topic := range m.Topics {
			for _, p := range topic.Partitions {
				if !cond(p) {
					return false
				}
			}
		}
		return len(m.Topics) == len(c.feeds)
	}
	// With the preferred leaders, every node leads some partitions when it is disturbed.
	c.healthy = func() bool {
		return all(func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 3 && p.Leader == p.Replicas[0] })
	}
	c.avoid = func(int) {} // a consumer follows the partitions' leaders
	proxies := c.proxyKafka()
	t.Cleanup(func() { c.run(append([]string{"kill"}, c.nodes...)...) }) // without the proxies, an orderly stop would time out
	c.cut = func(off bool) {
		for i, node := range c.nodes {
			known := c.nodes
			if off {
				known = [][]string{c.nodes[:1], c.nodes[1:], c.nodes[1:]}[i]
			}
			if err := os.WriteFile(filepath.Join(c.dir, node, "hosts"), []byte("127.0.0.1 "+strings.Join(known, " ")+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if off {
			for _, p := range proxies {
				p.Cut()
			}
			await(t, patience, "the cluster to exclude the first node", func() bool {
				return all(func(p kmsg.MetadataResponseTopicPartition) bool { return !slices.Contains(p.ISR, 1) })
			})
		}
	}
	await(t, patience, "the topics", c.healthy)
	c.disturb()
}

// proxyKafka puts proxies between the nodes, so that their connections can be closed. They take effect with the rolling restart.
func (c *cluster) proxyKafka() (proxies []*faults.Proxy) {
	ports, err := os.OpenFile(filepath.Join(c.dir, "ports"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		c.t.Fatal(err)
	}
	defer ports.Close()
	for _, node := range c.nodes {
		for _, key := range []string{node + "_nodes", node + "_controller"} {
			p := faults.NewProxy(c.t, "127.0.0.1:"+c.port(key))
			_, port, _ := net.SplitHostPort(p.Addr())
			if _, err := fmt.Fprintf(ports, "%s_proxy=%s\n", key, port); err != nil {
				c.t.Fatal(err)
			}
			proxies = append(proxies, p)
		}
	}
	return proxies
}
