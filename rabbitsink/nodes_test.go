package rabbitsink

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

// nodes is a sink whose URLs are proxies to one server. It is connected to the first.
type nodes struct {
	*Sink
	proxies []*faults.Proxy
	to      string // has a queue
}

func newNodes(t *testing.T, count int) *nodes {
	t.Helper()
	u, err := url.Parse(testdb.RabbitMQ(t))
	if err != nil {
		t.Fatal(err)
	}
	admin, p, server := connect(t, u.String()), place{name(), "key"}, u.Host
	admin.exchange(p.exchange)
	admin.queue(p, nil)
	n, cfg := &nodes{to: p.String()}, Config{ConfirmTimeout: 2 * time.Second}
	for i := range count {
		n.proxies = append(n.proxies, faults.NewProxy(t, server))
		u.Host = n.proxies[i].Addr()
		cfg.URLs = append(cfg.URLs, u.String())
	}
	n.Sink = closeLater(t, open(t, cfg))
	n.expect(t, messages(n.to, 1), sink.Delivered)
	return n
}

func (n *nodes) expect(t *testing.T, ms []sink.Message, status sink.Status) []sink.Result {
	t.Helper()
	results := publish(t, n.Sink, ms)
	for i, r := range results {
		if r.Status != status {
			t.Fatalf("message %d: got %+v, want %v", i, r, status)
		}
	}
	return results
}

// publishBriefly returns the result of a call whose deadline is before ConfirmTimeout.
func (n *nodes) publishBriefly(t *testing.T) (r sink.Result) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), n.cfg.ConfirmTimeout/4)
	defer cancel()
	n.Publish(ctx, sink.Batch{Messages: messages(n.to, 1), Report: func(_ int, got sink.Result) { r = got }})
	return r
}

// The nodes still accept new connections, like one that has lost its cluster.
func TestStalledNodeIsLeft(t *testing.T) {
	t.Parallel()
	for name, stall := range map[string]func(*testing.T, *nodes){
		"no confirm": func(t *testing.T, n *nodes) { n.expect(t, messages(n.to, 50), sink.Unknown) },
		"no channel": func(t *testing.T, n *nodes) { n.expect(t, messages("/"+n.to, 1), sink.NotSent) },
		"short calls": func(t *testing.T, n *nodes) {
			testkit.Until(t, "a delivery", func() bool { return n.publishBriefly(t).Status == sink.Delivered })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNodes(t, 2)
			for from, to := range []int{1, 0} {
				n.proxies[from].Hang()
				stall(t, n)
				n.expect(t, messages(n.to, 1), sink.Delivered)
				if n.first != to {
					t.Fatalf("connected to node %d, want %d", n.first, to)
				}
			}
		})
	}
}

func TestFrozenNodesDelayAConnectionOnlyBriefly(t *testing.T) {
	t.Parallel()
	n := newNodes(t, 3)
	for _, p := range n.proxies[:2] {
		p.MoveTo(faults.Unresponsive)
		defer p.Cut()
	}
	n.proxies[0].Cut()
	testkit.Until(t, "the end of the connection", n.link.conn.IsClosed)
	ctx, cancel := context.WithTimeout(t.Context(), 2*handshake-time.Second) // too short to wait for each in turn
	defer cancel()
	if err := n.Check(ctx); err != nil {
		t.Fatal(err)
	}
	n.expect(t, messages(n.to, 1), sink.Delivered)
}

func TestSlowNodeIsUsedIfTheOthersAreDown(t *testing.T) {
	t.Parallel()
	n := newNodes(t, 2)
	n.proxies[1].SetDown(true)
	n.proxies[0].Cut()
	testkit.Until(t, "the end of the connection", n.link.conn.IsClosed)
	n.proxies[0].SetDelay(nextNodeDelay / 2) // a login takes three round trips
	if err := n.Check(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestNodeIsKept(t *testing.T) {
	t.Parallel()
	// unconfirmed returns when a message is in flight. Its result must be a timeout.
	unconfirmed := func(t *testing.T, n *nodes) (done chan struct{}) {
		done = make(chan struct{})
		go func() {
			defer close(done)
			if r := publish(t, n.Sink, messages(n.to, 1))[0]; r.Status != sink.Unknown || r.Class != sink.ClassTimeout {
				t.Errorf("got %+v, want a timeout", r)
			}
		}()
		testkit.Until(t, "a message in flight", func() bool { return n.link.waiting.Load() != nil })
		return done
	}
	expectKept := func(t *testing.T, n *nodes, before *link) {
		t.Helper()
		if l, err := n.connected(t.Context()); l != before {
			t.Errorf("the connection was replaced (%v)", err)
		}
	}
	t.Run("single address", func(t *testing.T) {
		t.Parallel()
		n := newNodes(t, 1)
		l := n.link
		n.proxies[0].Hang()
		<-unconfirmed(t, n)
		expectKept(t, n, l)
	})
	t.Run("alarm", func(t *testing.T) {
		t.Parallel()
		n := newNodes(t, 2)
		l, alarms := n.link, make(chan amqp.Blocking)
		n.proxies[0].Hang()
		done := unconfirmed(t, n)
		go func() {
			alarms <- amqp.Blocking{Active: true, Reason: "low on memory"}
			<-done
			expectKept(t, n, l)
			alarms <- amqp.Blocking{}
			close(alarms)
		}()
		l.watch(alarms)
		expectKept(t, n, l)
	})
	t.Run("one slow queue", func(t *testing.T) {
		t.Parallel()
		n := newNodes(t, 2)
		l := n.link
		// The server never confirms a message on a channel that is not in confirm mode.
		ch, err := l.conn.Channel()
		if err != nil {
			t.Fatal(err)
		}
		exchange, _, _ := strings.Cut(n.to, "/")
		l.keep(exchange, &channel{l: l, ch: ch, way: map[uint64]*sent{}})
		done := unconfirmed(t, n)
		n.expect(t, messages("/"+n.to, 1), sink.Delivered)
		<-done
		expectKept(t, n, l)
	})
	t.Run("refused message", func(t *testing.T) {
		t.Parallel()
		n := newNodes(t, 2)
		ms := messages(n.to, 1)
		ms[0].Payload = make([]byte, 2<<20+1)
		n.expect(t, ms, sink.Reject)
		if n.link.waiting.Load() != nil {
			t.Error("the message counts as unconfirmed")
		}
	})
}

func TestErrorsNameTheNode(t *testing.T) {
	t.Parallel()
	one := func(t *testing.T, n *nodes) error { return publish(t, n.Sink, messages(n.to, 1))[0].Err }
	reconnect := func(t *testing.T, n *nodes) {
		n.proxies[0].Cut()
		testkit.Until(t, "the end of the connection", n.link.conn.IsClosed)
	}
	for name, fail := range map[string]func(*testing.T, *nodes) error{
		"no confirm": func(t *testing.T, n *nodes) error {
			n.proxies[0].Hang()
			return one(t, n)
		},
		"deadline": func(t *testing.T, n *nodes) error {
			n.proxies[0].Hang()
			return n.publishBriefly(t).Err
		},
		"check": func(t *testing.T, n *nodes) error {
			n.proxies[0].Hang()
			rule, err := route.ParseRule("", "/"+n.to)
			if err != nil {
				t.Fatal(err)
			}
			n.cfg.Places = route.Rules{rule}
			return n.Check(t.Context())
		},
		"lost connection": func(t *testing.T, n *nodes) error {
			n.proxies[0].LoseAnswer(func([]byte) bool { return true })
			return one(t, n)
		},
		"alarm": func(t *testing.T, n *nodes) error {
			n.link.blocked.Store(new("low on memory"))
			return one(t, n)
		},
		"down": func(t *testing.T, n *nodes) error {
			n.proxies[0].SetDown(true)
			reconnect(t, n)
			return one(t, n)
		},
		"no greeting": func(t *testing.T, n *nodes) error {
			n.proxies[0].MoveTo(faults.Unresponsive)
			reconnect(t, n)
			defer n.proxies[0].Cut()
			return n.publishBriefly(t).Err
		},
		"login": func(t *testing.T, n *nodes) error {
			reconnect(t, n)
			n.cfg.URLs[0] = "amqp://guest:wrong@" + n.proxies[0].Addr()
			return one(t, n)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNodes(t, 1)
			text := fmt.Sprint(fail(t, n))
			if !strings.Contains(text, "node "+n.proxies[0].Addr()+": ") || strings.Contains(text, "guest") || strings.Contains(text, "wrong") {
				t.Errorf("got %s", text)
			}
		})
	}
}
