package natssink

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sinktest"
)

func purge(t *testing.T, js jetstream.JetStream, name, subject string) {
	t.Helper()
	stream, err := js.Stream(t.Context(), name)
	if err == nil {
		err = stream.Purge(t.Context(), jetstream.WithPurgeSubject(subject))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// stored counts the messages of a subject.
func stored(t *testing.T, js jetstream.JetStream, name, subject string) uint64 {
	t.Helper()
	stream, err := js.Stream(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	info, err := stream.Info(t.Context(), jetstream.WithSubjectFilter(subject))
	if err != nil {
		t.Fatal(err)
	}
	return info.State.Subjects[subject]
}

func TestRetryAfterPurgeIsStored(t *testing.T) {
	url := testdb.NATS(t)
	js := jetStream(t, url)
	s := closeLater(t, open(t, Config{URLs: []string{url}}))
	for _, purged := range []string{".>", ".a"} {
		name := newStream(t, js)
		m := message(name+".a", "1", "k")
		publish(s, message(name+".other", "0", "k"), m)
		m.Redelivery = true
		for range 2 {
			purge(t, js, name, name+purged)
			want(t, "retry", publish(s, m)[0], sink.Delivered, sink.ClassNone)
			want(t, "duplicate of the retry", publish(s, m)[0], sink.Delivered, sink.ClassNone)
			if n := stored(t, js, name, m.To); n != 1 {
				t.Errorf("after purging %s the stream has %d copies, want 1", purged, n)
			}
		}
	}
}

// A message that is missing from a work queue may have been consumed.
func TestRetryOnWorkQueueIsLogged(t *testing.T) {
	url := testdb.NATS(t)
	js := jetStream(t, url)
	name := newStream(t, js, func(c *jetstream.StreamConfig) { c.Retention = jetstream.WorkQueuePolicy })
	var log strings.Builder
	s, err := New(Config{URLs: []string{url}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	closeLater(t, s)
	m := message(name+".a", "retried-event", "k")
	publish(s, m)
	purge(t, js, name, m.To)
	m.Redelivery = true
	want(t, "retry", publish(s, m)[0], sink.Delivered, sink.ClassNone)
	if n := stored(t, js, name, m.To); n != 0 || !strings.Contains(log.String(), m.ID) {
		t.Errorf("got %d messages and log %q, want no message and a warning", n, &log)
	}
}

func TestRetryUsesRaisedLimit(t *testing.T) {
	opts := &server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, JetStream: true, StoreDir: t.TempDir(),
		NoLog: true, NoSigs: true, MaxPayload: 5000, JetStreamMaxMemory: 1 << 26, JetStreamMaxStore: 1 << 26}
	raised := opts.Clone()
	raised.MaxPayload = 10000
	srv, err := server.NewServer(opts)
	if err != nil {
		t.Fatal(err)
	}
	srv.Start()
	t.Cleanup(func() { srv.Shutdown(); srv.WaitForShutdown() })
	if !srv.ReadyForConnections(sinktest.Patience) {
		t.Fatal("the server is not ready")
	}
	m := message(newStream(t, jetStream(t, srv.ClientURL()))+".a", "1", "k")
	m.Payload = make([]byte, 6000)
	s := closeLater(t, open(t, Config{URLs: []string{srv.ClientURL()}}))
	want(t, "over the limit", publish(s, m)[0], sink.Reject, sink.ClassOversize)
	if err := srv.ReloadOptions(raised); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "a delivery", func() bool {
		r := publish(s, m)[0]
		if r.Status == sink.Reject {
			t.Fatalf("got %v %q (%v), want delivered", r.Status, r.Class, r.Err)
		}
		return r.Status == sink.Delivered
	})
}
