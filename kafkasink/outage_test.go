package kafkasink

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/sink"
)

// refusing returns a dial function that cannot connect to one address.
func refusing(refused string) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == refused {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
}

func TestCheckPassesFrozenBrokers(t *testing.T) {
	t.Parallel()
	_, brokers := fake(t)
	frozen := func() string { return faults.NewProxy(t, faults.Unresponsive).Addr() }
	for name, configured := range map[string][]string{
		"first":     {frozen(), brokers[0]},
		"first two": {frozen(), frozen(), brokers[0]},
		"last":      {brokers[0], frozen()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := closeLater(t, open(t, Config{Brokers: configured}))
			ctx, cancel := context.WithTimeout(t.Context(), 19*time.Second) // the library would wait 10 seconds for each
			defer cancel()
			if err := s.CheckLeaders(ctx); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestOutageHasItsCause(t *testing.T) {
	for cause, fault := range map[string]*kfake.Fault{
		"NOT_ENOUGH_REPLICAS":  {Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.NotEnoughReplicas},
		"REQUEST_TIMED_OUT":    {Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.RequestTimedOut},
		"KAFKA_STORAGE_ERROR":  {Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.KafkaStorageError},
		"LEADER_NOT_AVAILABLE": {Keys: []kmsg.Key{kmsg.Produce, kmsg.Metadata}, Err: kerr.LeaderNotAvailable},
		"advertised address":   nil,
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			cluster, brokers := fake(t)
			topic := newTopic(t, brokers, 1, nil)
			if err := cluster.MoveTopicPartition(topic, 0, 1); err != nil {
				t.Fatal(err)
			}
			cfg := Config{Brokers: brokers[:1]}
			rest := "broker " + brokers[1] + ": " + cause + "$"
			if cause == "LEADER_NOT_AVAILABLE" {
				rest = "broker (" + strings.Join(brokers, "|") + "): " + cause + "$"
			}
			if fault == nil {
				rest = cause + " " + brokers[1] + ": dial"
				cfg.dial = refusing(brokers[1])
			} else {
				fault.Partitions, fault.Count = []int32{0}, -1
				cluster.Fault(*fault)
			}
			s := closeLater(t, open(t, cfg))
			text := regexp.MustCompile(fmt.Sprintf("^topic %q partition 0: %s", topic, rest))
			var m sink.Message
			var r sink.Result
			testkit.Until(t, text.String(), func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond) // before DeliveryTimeout
				defer cancel()
				m = message(topic, "1", topicName())
				s.Publish(ctx, sink.Batch{Messages: []sink.Message{m}, Report: func(_ int, got sink.Result) { r = got }})
				return text.MatchString(fmt.Sprint(r.Err))
			})
			want(t, "at the deadline", r, sink.Unknown, sink.ClassUnreachable)
			r = publish(s, m)[0]
			want(t, "the next attempt", r, sink.NotSent, sink.ClassHeld)
			if !r.Part || !text.MatchString(r.Err.Error()) {
				t.Errorf("the next attempt lacks the cause: %+v", r)
			}
		})
	}
}

func TestOutageEndsForEachPartition(t *testing.T) {
	o := newOutages()
	o.recordResponse("a.b[0{retrying@-1,2(X: x (y).)}, 1{retrying@-1,2(Y: y.)}], c[1{retrying@-1,1(Z: z.)}]")
	o.recordResponse("a.b[0{7=>9}, 1{skipped@-1,2(W: w.)}], c[1{err@-1,1(V: v.)}]")
	if got := fmt.Sprint(o.partitions); got != "map[{a.b 1}:Y]" {
		t.Errorf("got %s", got)
	}
}

func TestCheckLeadersTriesAdvertisedAddresses(t *testing.T) {
	_, brokers := fake(t)
	if err := closeLater(t, open(t, Config{Brokers: brokers})).CheckLeaders(t.Context()); err != nil {
		t.Errorf("a healthy cluster: %v", err)
	}
	s := closeLater(t, open(t, Config{Brokers: brokers[:1], dial: refusing(brokers[1])}))
	if err := s.Check(t.Context()); err != nil {
		t.Errorf("one unreachable broker must not prevent a strict start: %v", err)
	}
	if err := s.CheckLeaders(t.Context()); !strings.Contains(fmt.Sprint(err), "advertised address "+brokers[1]) {
		t.Errorf("got %v", err)
	}
}

// silentLeader returns a sink, and a topic whose leader, node 1, ignores produce requests.
func silentLeader(t *testing.T, timeout time.Duration) (*kfake.Cluster, *Sink, string) {
	t.Helper()
	cluster, brokers := fake(t)
	topic := newTopic(t, brokers, 1, nil)
	if err := cluster.MoveTopicPartition(topic, 0, 1); err != nil {
		t.Fatal(err)
	}
	s := closeLater(t, open(t, Config{Brokers: brokers, DeliveryTimeout: timeout}))
	testkit.Until(t, "a delivery", func() bool { return publish(s, message(topic, "0", topicName()))[0].Status == sink.Delivered })
	cluster.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		return nil, nil, cluster.CurrentNode() == 1
	})
	return cluster, s, topic
}

func TestWaitingCallFindsTheNewLeader(t *testing.T) {
	t.Parallel()
	cluster, s, topic := silentLeader(t, 10*time.Second) // the request would time out after 20 seconds
	s.mu.Lock()
	c := s.client
	s.mu.Unlock()
	writes := c.writes.Load()
	call := start(s, nil, message(topic, "1", "k"))
	testkit.Until(t, "the request", func() bool { return c.writes.Load() > writes })
	if err := cluster.RemoveNode(1); err != nil {
		t.Fatal(err)
	}
	<-call.done
	wantDelivered(t, call.results)
}

// Each Unknown result can count as an attempt, so an outage must not repeat it.
func TestSilentLeaderCostsOneAttempt(t *testing.T) {
	t.Parallel()
	_, s, topic := silentLeader(t, time.Second)
	m := message(topic, "1", "k")
	want(t, "the first attempt", publish(s, m)[0], sink.Unknown, sink.ClassTimeout)
	for range 5 { // the library stops writing when five requests are unanswered
		publish(s, message(topic, "2", topicName()))
	}
	want(t, "the next attempt", publish(s, m)[0], sink.NotSent, sink.ClassHeld)
}
