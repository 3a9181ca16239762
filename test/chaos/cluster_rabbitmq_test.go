//go:build linux

package chaos_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestClusterRabbitMQ delivers to quorum queues while the nodes of a cluster fail.
func TestClusterRabbitMQ(t *testing.T) {
	c := newCluster(t, "rabbitmq")
	var urls []string
	for _, node := range c.nodes {
		urls = append(urls, c.url["OUTRIDER_TEST_"+strings.ToUpper(node)])
	}
	c.healthy = func() bool {
		return !slices.ContainsFunc(c.nodes, func(node string) bool {
			return c.erlang(node, `length(rabbit_nodes:list_running()).`) != "{ok, 3}"
		})
	}
	c.cut = func(off bool) {
		code := `erlang:set_cookie(N, erlang:get_cookie()), net_kernel:connect_node(N)`
		if off {
			code = `erlang:set_cookie(N, wrong), erlang:disconnect_node(N)`
		}
		code = fmt.Sprintf(`[begin %s end || N <- [rabbitmq2@localhost, rabbitmq3@localhost]].`, code)
		if got := c.erlang(c.nodes[0], code); got != "{ok, [true, true]}" {
			t.Fatalf("%s returned %s", code, got)
		}
	}
	await(t, patience, "the cluster to form", c.healthy)
	for _, f := range c.feeds {
		f.spec.RabbitMQ, f.spec.Topic, f.seen = urls, "/"+f.name, newTail()
	}
	// The consumers use the third node, except during its restart.
	current, stop := 2, consumeQueues(t, urls[2], c.feeds)
	t.Cleanup(func() { stop() })
	c.avoid = func(node int) {
		if node == current {
			stop()
			current = 2 - current
			stop = consumeQueues(t, urls[current], c.feeds)
		}
	}
	c.disturb()
}

// erlang evaluates an expression on a node, and returns the result or the error.
func (c *cluster) erlang(node, code string) string {
	program := filepath.Join(c.dir, "epmd", "lib", "lib", "erlang", "bin", "erl_call")
	cmd := exec.CommandContext(c.t.Context(), program, "-address", "127.0.0.1:"+c.port(node+"_nodes"), "-c", "outrider", "-timeout", "20", "-e")
	cmd.Stdin = strings.NewReader(code + "\n")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Sprintf("%v: %s", err, out)
	}
	return strings.TrimSpace(string(out))
}

// consumeQueues declares a quorum queue for each feed, and reads it until stop is called.
// A single active consumer keeps the order when one consumer replaces another.
func consumeQueues(t *testing.T, url string, feeds []*feed) (stop func()) {
	t.Helper()
	conn, err := amqp.Dial(url)
	if err != nil {
		t.Fatal(err)
	}
	var readers sync.WaitGroup
	for _, f := range feeds {
		ch, err := conn.Channel()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := ch.QueueDeclare(f.name, true, false, false, false, amqp.Table{"x-queue-type": "quorum", "x-single-active-consumer": true}); err != nil {
			t.Fatal(err)
		}
		messages, err := ch.Consume(f.name, "", false, false, false, false, nil)
		if err != nil {
			t.Fatal(err)
		}
		readers.Go(func() {
			for m := range messages {
				d := delivery{id: m.MessageId}
				d.key, _ = m.Headers["key"].(string)
				d.sequence, _ = m.Headers["sequence"].(string)
				if err := json.Unmarshal(m.Body, &d.payload); err != nil {
					t.Error(err)
				}
				f.seen.note(d)
				_ = m.Ack(false) // if it fails, the message is redelivered
			}
		})
	}
	return func() {
		_ = conn.CloseDeadline(time.Now().Add(10 * time.Second))
		readers.Wait()
	}
}
