package pubsubsink

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"go.uber.org/goleak"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/pubsubtest"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const poison = "violates the schema"

// schemaOf refuses a whole request if one message is poison, as a topic with a schema does.
func schemaOf(request *pubsubpb.PublishRequest) error {
	for _, m := range request.GetMessages() {
		if bytes.Equal(m.Data, []byte(poison)) {
			return withReason(codes.InvalidArgument, "Invalid data in message: Message failed schema validation.", "INVALID_JSON_AVRO_MESSAGE")
		}
	}
	return nil
}

func withReason(code codes.Code, message, reason string) error {
	st, err := status.New(code, message).WithDetails(&errdetails.ErrorInfo{Reason: reason, Metadata: map[string]string{"revisionInfo": poison}})
	if err != nil {
		return err
	}
	return st.Err()
}

// The suite is not parallel, because it looks for leaked goroutines.
func TestSuite(t *testing.T) {
	for name, noKeys := range map[string]bool{"ordering keys": false, "no ordering keys": true} {
		t.Run(name, func(t *testing.T) {
			sinktest.Run(t, sinktest.Harness{ChecksLease: true, New: func(t *testing.T) sinktest.Env { return newEnv(t, noKeys) }})
		})
	}
}

func newEnv(t *testing.T, noKeys bool) sinktest.Env {
	t.Helper()
	server, network := newServer(t, pubsubtest.Config{}), sinktest.NewNetwork()
	server.CreateTopic("others")
	var stalled atomic.Bool
	left := make(chan struct{}) // Network.Left would mistake HTTP/2's own frames for a message
	arrived := sync.OnceFunc(func() { close(left) })
	server.Intercept(func(_ context.Context, call pubsubtest.Call) error {
		if stalled.Load() {
			arrived()
		}
		if call.Publish.GetTopic() == pubsubtest.TopicName("busy") {
			return status.Error(codes.ResourceExhausted, "the quota is exceeded")
		}
		return schemaOf(call.Publish)
	})
	return sinktest.Env{
		Open: func(t *testing.T) sink.Sink {
			s, err := New(Config{Project: pubsubtest.Project, Emulator: server.Address, NoOrderingKeys: noKeys, Timeout: sinktest.Patience,
				dial: func(ctx context.Context, address string) (net.Conn, error) { return network.Dial(ctx, "tcp", address) }})
			check(t, err)
			return s
		},
		Place: "orders", OtherPlace: "others", Missing: "missing",
		Make: func(*testing.T) { server.CreateTopic("missing") },
		Refusing: func(*testing.T) string {
			server.CreateTopic("busy")
			return "busy"
		},
		MaxBytes: MaxRequestBytes, Fits: MaxRequestBytes - 1000, MaxHeaderValue: maxValueBytes,
		Poison: func(m *sink.Message) { m.Payload = []byte(poison) },
		Break:  network.Break,
		Stall: func(t *testing.T) func() {
			stalled.Store(true)
			return network.Stall(t)
		},
		Left: func(*testing.T) { <-left },
		Read: func(_ *testing.T, topic string, _ int) (all []sinktest.Arrived) {
			for _, m := range server.Published(topic) {
				a := sinktest.Arrived{Place: topic, ID: m.Attributes["id"], Key: m.OrderingKey, Payload: m.Data, Headers: map[string]string{}}
				for name, value := range m.Attributes {
					if name == "key" && noKeys {
						a.Key = value
					} else {
						a.Headers[name] = value
					}
				}
				a.HasKey = a.Key != ""
				all = append(all, a)
			}
			return all
		},
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newServer returns a server with the topic "orders".
func newServer(t *testing.T, cfg pubsubtest.Config) *pubsubtest.Server {
	t.Helper()
	server := pubsubtest.New(t, cfg)
	server.CreateTopic("orders")
	return server
}

func open(t *testing.T, cfg Config) *Sink {
	t.Helper()
	cfg.Project = pubsubtest.Project
	s, err := New(cfg)
	check(t, err)
	t.Cleanup(func() { check(t, s.Close(t.Context())) })
	return s
}

func message(key, payload string) sink.Message {
	return sink.Message{To: "orders", Record: &outrider.Record{Event: outrider.Event{
		ID: outrider.NewID(), Type: "OrderPlaced", AggregateType: "order", AggregateID: "1", Key: key, Payload: []byte(payload), ContentType: "text/plain",
	}}}
}

func publish(t *testing.T, s *Sink, messages ...sink.Message) []sink.Result {
	t.Helper()
	results, reports := make([]sink.Result, len(messages)), make([]atomic.Int32, len(messages))
	s.Publish(t.Context(), sink.Batch{Messages: messages, Report: func(i int, r sink.Result) {
		reports[i].Add(1)
		results[i] = r
	}})
	for i := range reports {
		if n := reports[i].Load(); n != 1 {
			t.Fatalf("message %d was reported %d times", i, n)
		}
	}
	return results
}

// want checks a result, and that its error contains text.
func want(t *testing.T, r sink.Result, status sink.Status, class sink.Class, text string) {
	t.Helper()
	if r.Status != status || r.Class != class || text != "" && (r.Err == nil || !strings.Contains(r.Err.Error(), text)) {
		t.Errorf("got %v %q (%v), want %v %q (%s)", r.Status, r.Class, r.Err, status, class, text)
	}
}

func wantDelivered(t *testing.T, results ...sink.Result) {
	t.Helper()
	for i, r := range results {
		if r.Status != sink.Delivered {
			t.Fatalf("message %d: %v %q: %v", i, r.Status, r.Class, r.Err)
		}
	}
}

func payloads(server *pubsubtest.Server, topic string) (all []string) {
	for _, m := range server.Published(topic) {
		all = append(all, string(m.Data))
	}
	return all
}
