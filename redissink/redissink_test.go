package redissink

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

func messages(to string, n int) []sink.Message {
	ms := make([]sink.Message, n)
	for i := range ms {
		ms[i] = sink.Message{To: to, Record: &outrider.Record{Event: outrider.Event{
			ID: outrider.NewID(), Type: "OrderPlaced", Key: fmt.Sprint(i), ContentType: "application/json", Payload: make([]byte, 1000)}}}
	}
	return ms
}

func publish(t *testing.T, s *Sink, ms []sink.Message) []sink.Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), sinktest.Patience)
	defer cancel()
	out := make([]sink.Result, len(ms))
	s.Publish(ctx, sink.Batch{Messages: ms, Report: func(i int, r sink.Result) { out[i] = r }})
	return out
}

func opened(t *testing.T, cfg Config) *Sink {
	t.Helper()
	cfg.Timeout = cmp.Or(cfg.Timeout, sinktest.Patience)
	s := open(t, cfg)
	t.Cleanup(func() { _ = s.Close(context.WithoutCancel(t.Context())) })
	return s
}

func want(t *testing.T, what string, r sink.Result, status sink.Status, class sink.Class) {
	t.Helper()
	if r.Status != status || r.Class != class {
		t.Errorf("%s: got %v %q (%v), want %v %q", what, r.Status, r.Class, r.Err, status, class)
	}
}

func TestWhatIsInTheWay(t *testing.T) {
	address := testdb.Redis(t)
	c := connect(t, address)
	taken := stream(t, c)
	if err := c.Set(t.Context(), taken, "x", 0).Err(); err != nil {
		t.Fatal(err)
	}
	s := opened(t, Config{Addresses: []string{address}})
	want(t, "to what is no stream", publish(t, s, messages(taken, 1))[0], sink.Retry, sink.ClassNoTarget)
	t.Run("WithoutReplica", func(t *testing.T) {
		testkit.Timed(t, "the timeout of a write that no replica confirms")
		want(t, "without a replica", publish(t, opened(t, Config{Addresses: []string{address}, Replicas: 1, Timeout: 200 * time.Millisecond}), messages(stream(t, c), 1))[0],
			sink.Unknown, sink.ClassTimeout)
	})
	want(t, "with a wrong password", publish(t, opened(t, Config{Addresses: []string{address}, User: "nobody", Password: "x"}), messages("x", 1))[0],
		sink.NotSent, sink.ClassAuth)
	want(t, "where nobody listens", publish(t, opened(t, Config{Addresses: []string{"127.0.0.1:1"}}), messages("x", 1))[0],
		sink.NotSent, sink.ClassUnreachable)
}

// Streams are trimmed if that is asked for, and only then.
func TestMaxLen(t *testing.T) {
	address := testdb.Redis(t)
	c := connect(t, address)
	for most, check := range map[int64]func(int64) bool{0: func(n int64) bool { return n == 2000 }, 100: func(n int64) bool { return n >= 100 && n < 400 }} {
		name := stream(t, c)
		for _, r := range publish(t, opened(t, Config{Addresses: []string{address}, MaxLen: most}), messages(name, 2000)) {
			want(t, "a message", r, sink.Delivered, sink.ClassNone)
		}
		if n := c.XLen(t.Context(), name).Val(); !check(n) {
			t.Errorf("with MaxLen %d the stream has %d entries", most, n)
		}
	}
}

func TestConfig(t *testing.T) {
	one := []string{"h:1"}
	for want, cfg := range map[string]Config{
		"Addresses is required": {},
		"Addresses[0]":          {Addresses: []string{"h"}},
		"mutually exclusive":    {Addresses: one, Cluster: true, Master: "m"},
		"Database":              {Addresses: []string{"h:1", "h:2"}, Database: 1},
		"Replicas":              {Addresses: one, Cluster: true, Replicas: 1},
		"negative":              {Addresses: one, MaxLen: -1},
		"Timeout":               {Addresses: one, Timeout: 1},
		"MaxInFlight":           {Addresses: one, MaxInFlight: -1},
		"without a password":    {Addresses: one, User: "u"},
		"TLS":                   {Addresses: one, TLS: &sink.TLS{KeyFile: "x"}},
	} {
		if _, err := New(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}
