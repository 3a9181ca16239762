package kafkasink

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
)

// behindProxy returns a sink that reaches one of its brokers through a proxy, and its log.
func behindProxy(t *testing.T, brokers []string, broker string) (*Sink, *faults.Proxy, *safeBuffer) {
	t.Helper()
	proxy, log := faults.NewProxy(t, broker), new(safeBuffer)
	return closeLater(t, open(t, Config{Brokers: brokers, Logger: slog.New(slog.NewTextHandler(log, nil)),
		dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == broker {
				address = proxy.Addr()
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}})), proxy, log
}

// closingServer counts connections, and closes each after its first request. Closing it earlier would reset it.
func closingServer(t *testing.T) (address string, attempts *atomic.Int32) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	attempts = new(atomic.Int32)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Read(make([]byte, 1024))
			_ = conn.Close()
			attempts.Add(1)
		}
	}()
	return listener.Addr().String(), attempts
}

// publishBriefly returns the result of a call whose deadline is before DeliveryTimeout.
func publishBriefly(t *testing.T, s *Sink, topic string) (r sink.Result) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	s.Publish(ctx, sink.Batch{Messages: []sink.Message{message(topic, "1", topicName())}, Report: func(_ int, got sink.Result) { r = got }})
	return r
}

func TestOutageBehindProxyIsLoggedOnce(t *testing.T) {
	test := func(t *testing.T, brokers []string, topic string) {
		s, proxy, log := behindProxy(t, brokers, brokers[0])
		delivers := func() bool { return publishBriefly(t, s, topic).Status == sink.Delivered }
		testkit.Until(t, "a delivery", delivers)
		closing, attempts := closingServer(t)
		for outage := 1; outage <= 2; outage++ {
			proxy.MoveTo(closing)
			proxy.Cut()
			for range 3 {
				r := publishBriefly(t, s, topic)
				if text := fmt.Sprint(r.Err); !strings.Contains(text, brokers[0]) || strings.Contains(text, "TLS") {
					t.Errorf("got %+v", r)
				}
			}
			s.mu.Lock()
			old := s.client
			s.mu.Unlock()
			s.replace(old)
			before := attempts.Load()
			testkit.Until(t, "attempts of a new client", func() bool { return !delivers() && attempts.Load() > before+2 })
			proxy.MoveTo(brokers[0])
			testkit.Until(t, "a delivery", delivers)
			text := log.String()
			if strings.Count(text, "\n") != outage || strings.Count(text, brokers[0]) < outage || strings.Contains(text, "TLS") {
				t.Fatalf("after outage %d:\n%s", outage, text)
			}
		}
	}
	t.Run("real", func(t *testing.T) {
		t.Parallel()
		brokers := []string{testdb.Kafka(t)}
		test(t, brokers, newTopic(t, brokers, 1, nil))
	})
	t.Run("one of three", func(t *testing.T) {
		t.Parallel()
		cluster, brokers := fake(t)
		topic := newTopic(t, brokers, 1, nil)
		if err := cluster.MoveTopicPartition(topic, 0, 0); err != nil {
			t.Fatal(err)
		}
		test(t, brokers, topic)
	})
}

func TestTimeoutsNameTheBroker(t *testing.T) {
	t.Parallel()
	broker := testdb.Kafka(t)
	topic := newTopic(t, []string{broker}, 1, nil)
	s, proxy, _ := behindProxy(t, []string{broker}, broker)
	wantDelivered(t, publish(s, message(topic, "1", "k")))
	proxy.MoveTo(faults.Unresponsive)
	proxy.Hang()
	for what, topic := range map[string]string{"acknowledgment": topic, "metadata": topicName()} {
		if r := publishBriefly(t, s, topic); !strings.Contains(fmt.Sprint(r.Err), broker) {
			t.Errorf("no %s: %+v", what, r)
		}
	}
}

func TestMismatchIsReported(t *testing.T) {
	withSASL, user, password := testdb.KafkaSASL(t)
	withTLS, _, _, ca := testdb.KafkaTLS(t)
	login := &SASL{Mechanism: "PLAIN", User: user, Password: password}
	for name, c := range map[string]struct {
		cfg  Config
		says string
	}{
		"TLS is missing":  {Config{Brokers: []string{withTLS}}, "tls"},
		"TLS is unused":   {Config{Brokers: []string{testdb.Kafka(t)}, TLS: &sink.TLS{CAFile: ca}}, "tls"},
		"SASL is missing": {Config{Brokers: []string{withSASL}}, "sasl"},
		"SASL is unused":  {Config{Brokers: []string{testdb.Kafka(t)}, SASL: login}, "sasl"},
		"wrong password":  {Config{Brokers: []string{withSASL}, SASL: &SASL{Mechanism: "PLAIN", User: user, Password: "wrong"}}, "sasl"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var log safeBuffer
			c.cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			s := closeLater(t, open(t, c.cfg))
			for _, err := range []error{publish(s, message("t", "1", "k"))[0].Err, publish(s, message("u", "1", "k"))[0].Err, s.Check(t.Context())} {
				if text := strings.ToLower(fmt.Sprint(err)); !strings.Contains(text, c.says) || !strings.Contains(text, c.cfg.Brokers[0]) || strings.Contains(text, "wrong") {
					t.Errorf("got %v", err)
				}
			}
			if strings.Count(log.String(), "\n") > 1 {
				t.Errorf("more than one line:\n%s", log.String())
			}
		})
	}
}

// The broker closes the connection at the first request, so the second does not learn the cause from it.
func TestChecksOnOneConnectionAllNameTheCause(t *testing.T) {
	t.Parallel()
	broker, _, _ := testdb.KafkaSASL(t)
	s := closeLater(t, open(t, Config{Brokers: []string{broker}}))
	for range 10 {
		var checks sync.WaitGroup
		for range 2 {
			checks.Go(func() {
				if text := fmt.Sprint(s.Check(t.Context())); !strings.Contains(text, "SASL") || !strings.Contains(text, broker) {
					t.Errorf("got %s", text)
				}
			})
		}
		checks.Wait()
	}
}

func TestLibraryMessagesAreNotRepeated(t *testing.T) {
	var log safeBuffer
	s := closeLater(t, open(t, Config{Brokers: []string{testdb.Kafka(t)}, Logger: slog.New(slog.NewTextHandler(&log, nil))}))
	for range 2 {
		for range 3 {
			s.client.Log(kgo.LogLevelWarn, "one")
			s.client.Log(kgo.LogLevelError, "two")
		}
		s.logged.seen["one"] = time.Now().Add(-quietPeriod)
	}
	if text := log.String(); strings.Count(text, `WARN msg="kafka client: one`) != 2 || strings.Count(text, `ERROR msg="kafka client: two`) != 1 {
		t.Errorf("got:\n%s", text)
	}
}
