package natssink

import (
	"context"
	"fmt"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

// Servers that have lost their majority take nothing, and cannot be asked why: that
// is an outage, and no fault of a message.
func TestMajorityLost(t *testing.T) {
	servers := cluster(t, 3)
	nc, err := nats.Connect(servers[0].ClientURL(), nats.Timeout(sinktest.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), sinktest.Patience)
	defer cancel()
	for { // until the servers have found each other
		one, cancel := context.WithTimeout(ctx, 2*time.Second)
		_, err := js.CreateStream(one, jetstream.StreamConfig{Name: "S", Subjects: []string{"s.>"}, Replicas: 3})
		cancel()
		if err == nil {
			break
		}
		if ctx.Err() != nil {
			t.Fatal(err)
		}
	}
	s := closeLater(t, open(t, Config{URLs: []string{servers[0].ClientURL()}, AckTimeout: time.Second}))
	for publish(s, message("s.x", "1", "k"))[0].Status != sink.Delivered { // the stream has just got its leader
		if ctx.Err() != nil {
			t.Fatal("nothing is delivered with all of them")
		}
	}
	for _, gone := range servers[1:] {
		gone.Shutdown()
		gone.WaitForShutdown()
	}
	// They take a moment to see it. Until then messages are taken and not
	// acknowledged, or the stream alone has no leader.
	for n := 2; ; n++ {
		r := publish(s, message("s.x", fmt.Sprint(n), "k"))[0]
		if r.Status != sink.NotSent && r.Status != sink.Delivered && ctx.Err() == nil {
			continue
		}
		want(t, "without a majority", r, sink.NotSent, sink.ClassUnreachable)
		return
	}
}

// A call has messages to many subjects that nobody takes, while JetStream is slow to
// say why, and some that a stream takes. These do not wait for that, and it is asked
// once.
func TestNobodyTakesSome(t *testing.T) {
	url := embedded(t, func(o *server.Options) { o.JetStream = false })
	nc, err := nats.Connect(url, nats.Timeout(sinktest.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	var asked atomic.Int64
	through := make(chan struct{})
	answers := func(subject, answer string, wait <-chan struct{}) {
		if _, err := nc.Subscribe(subject, func(m *nats.Msg) {
			if wait != nil {
				asked.Add(1)
				<-wait
			}
			_ = m.Respond([]byte(answer))
		}); err != nil {
			t.Fatal(err)
		}
	}
	answers("live", `{"stream":"L","seq":1}`, nil)
	answers("$JS.API.STREAM.NAMES", `{"error":{"code":503,"err_code":10008,"description":"no leader"}}`, through)
	if err := nc.Flush(); err != nil {
		t.Fatal(err)
	}
	s := closeLater(t, open(t, Config{URLs: []string{url}, AckTimeout: 10 * time.Second}))
	var ms []sink.Message
	for i := range 20 {
		ms = append(ms, message(fmt.Sprint("dead.", i), fmt.Sprint("d", i), fmt.Sprint("d", i)))
	}
	for i := range 5 {
		ms = append(ms, message("live", fmt.Sprint("l", i), "l"))
	}
	live := 0
	s.Publish(context.Background(), sink.Batch{Messages: ms, Report: func(i int, r sink.Result) {
		if ms[i].To != "live" {
			want(t, ms[i].To, r, sink.NotSent, sink.ClassUnreachable)
			if live < 5 {
				t.Errorf("%s was answered when %d of 5 others had been", ms[i].To, live)
			}
			return
		}
		want(t, ms[i].To, r, sink.Delivered, sink.ClassNone)
		if live++; live == 5 {
			close(through)
		}
	}})
	if n := asked.Load(); n != 1 {
		t.Errorf("it was asked %d times why nobody takes a message, want once", n)
	}
}

// cluster runs some servers that know each other.
func cluster(t *testing.T, n int) []*server.Server {
	t.Helper()
	routes, ports := make([]*url.URL, n), make([]int, n)
	for i := range routes {
		ports[i] = testdb.AssignedPort(t)
		routes[i] = &url.URL{Scheme: "nats", Host: fmt.Sprint("127.0.0.1:", ports[i])}
	}
	servers := make([]*server.Server, n)
	for i := range servers {
		srv, err := server.NewServer(&server.Options{ServerName: fmt.Sprint("s", i), Host: "127.0.0.1", Port: server.RANDOM_PORT,
			JetStream: true, StoreDir: t.TempDir(), NoLog: true, NoSigs: true, Routes: routes,
			Cluster: server.ClusterOpts{Name: "c", Host: "127.0.0.1", Port: ports[i]}})
		if err != nil {
			t.Fatal(err)
		}
		servers[i] = srv
		go srv.Start()
	}
	for _, srv := range servers {
		if !srv.ReadyForConnections(sinktest.Patience) {
			t.Fatal("a server does not start")
		}
	}
	t.Cleanup(func() {
		for _, srv := range servers {
			srv.Shutdown()
			srv.WaitForShutdown()
		}
	})
	return servers
}
