package pubsubsink

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/pubsubtest"
	"github.com/outrider-dev/outrider/sink"
)

func numbered(key string, n int) []sink.Message {
	messages := make([]sink.Message, n)
	for i := range messages {
		messages[i] = message(key, strconv.Itoa(i))
	}
	return messages
}

func headers(n int) map[string]string {
	all := map[string]string{}
	for i := range n {
		all[fmt.Sprint("h", i)] = "v"
	}
	return all
}

func TestInvalidMessageFailsAlone(t *testing.T) {
	t.Parallel()
	x := func(n int) string { return strings.Repeat("x", n) }
	header := func(name, value string) func(*sink.Message) {
		return func(m *sink.Message) { m.Headers = map[string]string{name: value} }
	}
	for name, c := range map[string]struct {
		change func(*sink.Message)
		class  sink.Class // none: delivered
		text   string
	}{
		"100 attributes":   {func(m *sink.Message) { m.Headers = headers(95) }, "", ""},
		"101 attributes":   {func(m *sink.Message) { m.Headers = headers(96) }, sink.ClassInvalid, "allows 100"},
		"longest name":     {header(x(256), "v"), "", ""},
		"long name":        {header(x(257), "v"), sink.ClassInvalid, "allows 256"},
		"long when moved":  {header("goog"+x(250), "v"), sink.ClassInvalid, "allows 256"},
		"empty name":       {header("", "v"), sink.ClassInvalid, "empty name"},
		"longest value":    {header("a", x(1024)), "", ""},
		"long value":       {header("a", strings.Repeat("é", 513)), sink.ClassInvalid, "1026 bytes; Pub/Sub allows 1024"},
		"binary name":      {header("\xff", "v"), sink.ClassInvalid, "UTF-8"},
		"binary value":     {header("a", "\xff"), sink.ClassInvalid, "UTF-8"},
		"binary type":      {func(m *sink.Message) { m.Type = "\xff" }, sink.ClassInvalid, "UTF-8"},
		"colliding names":  {func(m *sink.Message) { m.Headers = map[string]string{"google": "1", "header.google": "2"} }, sink.ClassInvalid, "two headers"},
		"longest key":      {func(m *sink.Message) { m.Key = x(1024) }, "", ""},
		"long key":         {func(m *sink.Message) { m.Key = x(1025) }, sink.ClassInvalid, "allows 1024"},
		"binary key":       {func(m *sink.Message) { m.Key = "\xff" }, sink.ClassInvalid, "UTF-8"},
		"empty payload":    {func(m *sink.Message) { m.Payload = nil }, "", ""},
		"large payload":    {func(m *sink.Message) { m.Payload = make([]byte, MaxRequestBytes) }, sink.ClassOversize, "allows 10000000"},
		"full topic name":  {func(m *sink.Message) { m.To = pubsubtest.TopicName("orders") }, "", ""},
		"invalid topic":    {func(m *sink.Message) { m.To = "a b c" }, sink.ClassNoTarget, "3 to 255"},
		"reserved topic":   {func(m *sink.Message) { m.To = "google" }, sink.ClassNoTarget, "goog"},
		"no matching rule": {func(m *sink.Message) { m.To = "" }, sink.ClassNoTarget, "no rule"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := newServer(t, pubsubtest.Config{})
			messages := numbered("", 3)
			c.change(&messages[1])
			results := publish(t, open(t, Config{Emulator: server.Address}), messages...)
			wantDelivered(t, results[0], results[2])
			stored := 2
			if c.class == "" {
				stored++
				wantDelivered(t, results[1])
			} else {
				want(t, results[1], sink.Reject, c.class, c.text)
			}
			if got := len(server.Published("orders")); got != stored {
				t.Errorf("%d messages arrived, want %d", got, stored)
			}
		})
	}
}

func TestReservedPrefixIsRenamed(t *testing.T) {
	t.Parallel()
	server, m := newServer(t, pubsubtest.Config{}), message("k", "x")
	m.Headers = map[string]string{"googclient_a": "1", "Google": "2", "goo": "3"}
	r := publish(t, open(t, Config{Emulator: server.Address}), m)[0]
	wantDelivered(t, r)
	got := server.Published("orders")[0]
	if a := got.Attributes; a["header.googclient_a"] != "1" || a["header.Google"] != "2" || a["goo"] != "3" || r.Receipt != "orders@"+got.ID {
		t.Errorf("attributes %v, receipt %s", a, r.Receipt)
	}
}

func TestEncodingMatchesTheGeneratedCode(t *testing.T) {
	t.Parallel()
	text := rapid.StringOfN(rapid.RuneFrom([]rune("aé")), 1, 100, -1)
	rapid.Check(t, func(t *rapid.T) {
		r, expected := request{topic: "topic"}, &pubsubpb.PublishRequest{Topic: "topic"}
		for range rapid.IntRange(1, 3).Draw(t, "messages") {
			m := message(text.Draw(t, "key"), strings.Repeat("x", rapid.IntRange(0, 20_000).Draw(t, "payload")))
			m.Headers = rapid.MapOfN(text, text, 0, 5).Draw(t, "headers")
			if _, err := r.add(&m, true, 1); err != nil {
				t.Fatal(err)
			}
			attributes := map[string]string{}
			sink.Headers(&m, func(name, value string) { attributes[name] = value })
			expected.Messages = append(expected.Messages, &pubsubpb.PubsubMessage{Data: m.Payload, Attributes: attributes, OrderingKey: m.Key})
		}
		var decoded pubsubpb.PublishRequest
		wire, err := proto.Marshal(r.slice(0, len(r.ends)))
		if err = errors.Join(err, proto.Unmarshal(wire, &decoded)); err != nil || !proto.Equal(&decoded, expected) {
			t.Fatalf("got %v (%v), want %v", &decoded, err, expected)
		}
	})
}

func TestLargestMessage(t *testing.T) {
	t.Parallel()
	server, m := newServer(t, pubsubtest.Config{}), message("k", strings.Repeat("x", MaxRequestBytes-1000))
	r := request{topic: pubsubtest.TopicName("orders")}
	_, err := r.add(&m, true, 1)
	check(t, err)
	m.Payload = append(m.Payload, make([]byte, MaxRequestBytes-proto.Size(r.slice(0, 1)))...)
	s := open(t, Config{Emulator: server.Address})
	wantDelivered(t, publish(t, s, m)...)
	m.Payload = append(m.Payload, 0)
	want(t, publish(t, s, m)[0], sink.Reject, sink.ClassOversize, "10000001 bytes")
}

// requestSizes returns a function that lists the number of messages in each request so far.
func requestSizes(server *pubsubtest.Server) func() []int {
	var mu sync.Mutex
	var sizes []int
	server.Intercept(func(_ context.Context, call pubsubtest.Call) error {
		mu.Lock()
		defer mu.Unlock()
		sizes = append(sizes, len(call.Publish.Messages))
		return schemaOf(call.Publish)
	})
	return func() []int {
		mu.Lock()
		defer mu.Unlock()
		return slices.Sorted(slices.Values(sizes))
	}
}

func TestRequestsAreFull(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", 4_000_000)
	for name, c := range map[string]struct {
		noKeys   bool
		messages []sink.Message
		sizes    []int
	}{
		"one key":          {false, numbered("k", 2001), []int{1, 1000, 1000}},
		"unordered":        {false, numbered("", 2001), []int{1, 1000, 1000}},
		"two keys":         {false, slices.Concat(numbered("a", 2), numbered("b", 3), numbered("a", 2)), []int{3, 4}},
		"no ordering keys": {true, slices.Concat(numbered("a", 1), numbered("b", 1), numbered("", 1)), []int{3}},
		"bytes":            {false, []sink.Message{message("k", large), message("k", large), message("k", large)}, []int{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := newServer(t, pubsubtest.Config{})
			sizes := requestSizes(server)
			wantDelivered(t, publish(t, open(t, Config{Emulator: server.Address, NoOrderingKeys: c.noKeys}), c.messages...)...)
			if !slices.Equal(sizes(), c.sizes) {
				t.Errorf("requests of %v messages, want %v", sizes(), c.sizes)
			}
		})
	}
}

func TestRefusedRequestIsSplit(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"k", ""} {
		for _, at := range []int{0, 1, 36, 99} {
			server, messages := newServer(t, pubsubtest.Config{}), numbered(key, 100)
			sizes := requestSizes(server)
			messages[at].Payload = []byte(poison)
			var delivered []string
			for i, r := range publish(t, open(t, Config{Emulator: server.Address}), messages...) {
				switch {
				case i == at:
					want(t, r, sink.Reject, sink.ClassInvalid, "INVALID_JSON_AVRO_MESSAGE")
					if strings.Contains(r.Err.Error(), poison) {
						t.Errorf("the error quotes the payload: %v", r.Err)
					}
				case i > at && key != "":
					want(t, r, sink.NotSent, sink.ClassHeld, "")
				default:
					wantDelivered(t, r)
					delivered = append(delivered, strconv.Itoa(i))
				}
			}
			if got := payloads(server, "orders"); !slices.Equal(got, delivered) || len(sizes()) > 15 {
				t.Errorf("key %q, poison at %d: %v arrived in %d requests", key, at, got, len(sizes()))
			}
		}
	}
}

// gRPC reports its own size limit with the status code of throttling.
func TestSmallerLimitOfTheServer(t *testing.T) {
	t.Parallel()
	server := newServer(t, pubsubtest.Config{MaxReceive: 10_000})
	fits := strings.Repeat("x", 6000)
	results := publish(t, open(t, Config{Emulator: server.Address}), message("", fits), message("", fits+fits), message("", fits), message("", fits))
	wantDelivered(t, results[0], results[2], results[3])
	want(t, results[1], sink.Reject, sink.ClassOversize, "10000")
}

func TestKeyStopsAcrossTopics(t *testing.T) {
	t.Parallel()
	server, messages := newServer(t, pubsubtest.Config{}), numbered("k", 3)
	messages[1].To = "missing"
	results := publish(t, open(t, Config{Emulator: server.Address}), messages...)
	wantDelivered(t, results[0])
	want(t, results[1], sink.Retry, sink.ClassNoTarget, "missing")
	want(t, results[2], sink.NotSent, sink.ClassHeld, "")
}

func TestStatusCodes(t *testing.T) {
	t.Parallel()
	plain := func(code codes.Code) error { return status.Error(code, "the server's text") }
	noProject, _ := status.New(codes.InvalidArgument, "the project was deleted").WithDetails(&errdetails.ErrorInfo{Reason: "USER_PROJECT_DENIED", Domain: "googleapis.com"})
	slowDown, err := status.New(codes.ResourceExhausted, "quota").WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(time.Minute)})
	check(t, err)
	for _, c := range []struct {
		err    error
		status sink.Status
		class  sink.Class
		after  time.Duration
	}{
		{plain(codes.ResourceExhausted), sink.Retry, sink.ClassThrottled, 0},
		{slowDown.Err(), sink.Retry, sink.ClassThrottled, time.Minute},
		{plain(codes.Unauthenticated), sink.NotSent, sink.ClassAuth, 0},
		{plain(codes.PermissionDenied), sink.Retry, sink.ClassAuth, 0},
		{withReason(codes.PermissionDenied, "the API is disabled", "SERVICE_DISABLED"), sink.NotSent, sink.ClassAuth, 0},
		{withReason(codes.PermissionDenied, "outside the perimeter", "SECURITY_POLICY_VIOLATED"), sink.NotSent, sink.ClassAuth, 0},
		{withReason(codes.PermissionDenied, "the service is restricted", "RESOURCE_USAGE_RESTRICTION_VIOLATED"), sink.NotSent, sink.ClassAuth, 0},
		{withReason(codes.PermissionDenied, "not a publisher", "IAM_PERMISSION_DENIED"), sink.Retry, sink.ClassAuth, 0},
		{noProject.Err(), sink.NotSent, sink.ClassAuth, 0},
		{plain(codes.NotFound), sink.Retry, sink.ClassNoTarget, 0},
		{status.Error(codes.InvalidArgument, "Invalid resource name given"), sink.Retry, sink.ClassNoTarget, 0},
		{plain(codes.FailedPrecondition), sink.NotSent, sink.ClassUnreachable, 0},
		{plain(codes.Unimplemented), sink.NotSent, sink.ClassUnreachable, 0},
		{plain(codes.Unavailable), sink.Unknown, sink.ClassUnreachable, 0},
		{plain(codes.Internal), sink.Unknown, sink.ClassUnreachable, 0},
		{plain(codes.Aborted), sink.Unknown, sink.ClassUnreachable, 0},
		{plain(codes.Canceled), sink.Unknown, sink.ClassUnreachable, 0},
		{plain(codes.Unknown), sink.Unknown, sink.ClassUnreachable, 0},
		{plain(codes.DeadlineExceeded), sink.Unknown, sink.ClassTimeout, 0},
	} {
		t.Run(status.Code(c.err).String(), func(t *testing.T) {
			t.Parallel()
			server := newServer(t, pubsubtest.Config{})
			var requests atomic.Int32
			server.Intercept(func(context.Context, pubsubtest.Call) error {
				requests.Add(1)
				return c.err
			})
			results := publish(t, open(t, Config{Emulator: server.Address}), slices.Concat(numbered("", 2), numbered("k", 2))...)
			for _, r := range results[:3] {
				want(t, r, c.status, c.class, status.Convert(c.err).Message())
				if r.RetryAfter != c.after || outrider.Hint(r.Err) == "" {
					t.Errorf("RetryAfter %v, hint %q", r.RetryAfter, outrider.Hint(r.Err))
				}
			}
			if c.status == sink.Unknown { // it was in the same request
				want(t, results[3], c.status, c.class, "")
			} else {
				want(t, results[3], sink.NotSent, sink.ClassHeld, "")
			}
			if n := requests.Load(); n != 2 {
				t.Errorf("%d requests, want 2 and no retry", n)
			}
		})
	}
}

func TestNoConnectionIsNotSent(t *testing.T) {
	t.Parallel()
	s := open(t, Config{Emulator: newServer(t, pubsubtest.Config{}).Address,
		dial: func(context.Context, string) (net.Conn, error) { return nil, errors.New("no route") }})
	want(t, publish(t, s, message("k", "x"))[0], sink.NotSent, sink.ClassUnreachable, "no route")
}

func TestNoResponseIsUnknown(t *testing.T) {
	t.Parallel()
	server := newServer(t, pubsubtest.Config{})
	s := open(t, Config{Emulator: server.Address})
	wantDelivered(t, publish(t, s, message("k", "connects"))...)
	server.Intercept(func(ctx context.Context, _ pubsubtest.Call) error {
		<-ctx.Done()
		return status.FromContextError(ctx.Err()).Err()
	})
	s.cfg.Timeout = 300 * time.Millisecond
	want(t, publish(t, s, message("k", "x"))[0], sink.Unknown, sink.ClassTimeout, "")
}

// The server allows 100 streams on a connection, and responds only when 250 requests are in flight.
func TestRequestsSpreadOverConnections(t *testing.T) {
	t.Parallel()
	const limit = 250
	server, full := newServer(t, pubsubtest.Config{}), make(chan struct{})
	var arrived atomic.Int32
	server.Intercept(func(ctx context.Context, _ pubsubtest.Call) error {
		if arrived.Add(1) == limit {
			close(full)
		}
		select {
		case <-full:
		case <-ctx.Done():
		}
		return ctx.Err()
	})
	var messages []sink.Message
	for i := range 2 * limit {
		messages = append(messages, message(strconv.Itoa(i), "x"))
	}
	wantDelivered(t, publish(t, open(t, Config{Emulator: server.Address, MaxInFlight: limit}), messages...)...)
}
