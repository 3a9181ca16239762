package daemon

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// What may be mended on a destination's server is a warning at the start, with
// what to do, and holds up nobody: neither its neighbours nor other sources. With
// Strict it is an error.
func TestUnusableDestinations(t *testing.T) {
	one, two := filepath.Join(t.TempDir(), "one.db"), filepath.Join(t.TempDir(), "two.db")
	up(t, "sqlite:"+one)
	up(t, "sqlite:"+two)
	head := fmt.Sprintf("listen: off\nsources: [{name: one, sqlite: {path: %q}}, {name: two, sqlite: {path: %q}}]\ndestinations:\n"+
		"- {name: good, source: two, log: {}}\n", one, two)
	kafka, nats := testdb.Kafka(t), testdb.NATS(t)
	for what, c := range map[string]struct{ to, want, hint string }{
		"no broker":      {"kafka: {brokers: ['127.0.0.1:1']}, to: x", "connection refused", "broker addresses"},
		"no topic":       {fmt.Sprintf("kafka: {brokers: [%q]}, to: daemon-no-such-topic", kafka), `topic "daemon-no-such-topic"`, "topic"},
		"wrong password": {kafkaSASL(t, "wrong-secret"), "SASL", "credentials"},
		"no NATS server": {"nats: {urls: ['nats://127.0.0.1:1']}, to: x", "connection refused", "server"},
		"no stream":      {fmt.Sprintf("nats: {urls: [%q]}, to: daemon.no.such.subject", nats), "daemon.no.such.subject", "stream"},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			yaml := head + "- {name: bad, source: one, " + c.to + "}\n"
			var lines bytes.Buffer
			o := Options{Config: load(t, yaml), Logger: slog.New(slog.NewJSONHandler(&lines, nil)), Stdout: io.Discard}
			d, err := New(t.Context(), o)
			if err != nil {
				t.Fatalf("%v (%s)", err, outrider.Hint(err))
			}
			if err := d.Close(t.Context()); err != nil {
				t.Error(err)
			}
			var warned int
			for line := range strings.Lines(lines.String()) {
				var m struct{ Level, Msg, Source, Destination, Error, Hint string }
				if err := json.Unmarshal([]byte(line), &m); err != nil {
					t.Fatal(err)
				}
				if m.Level != "WARN" {
					continue
				}
				warned++
				if m.Source != "one" || m.Destination != "bad" || !strings.Contains(m.Error, c.want) || !strings.Contains(m.Hint, c.hint) ||
					strings.Contains(line, "wrong-secret") {
					t.Errorf("warned: %s", line)
				}
			}
			if warned != 1 {
				t.Errorf("warned %d times: %s", warned, lines.String())
			}
			o.Strict = true
			d, err = New(t.Context(), o)
			if err == nil {
				_ = d.Close(t.Context())
				t.Fatal("started although strict")
			}
			if !strings.Contains(err.Error(), "source one: destination bad: ") || !strings.Contains(err.Error(), c.want) ||
				!strings.Contains(outrider.Hint(err), c.hint) {
				t.Errorf("%v (%s)", err, outrider.Hint(err))
			}
		})
	}
}

// kafkaSASL is a destination on the broker that asks for a log-in.
func kafkaSASL(t *testing.T, password string) string {
	t.Helper()
	broker, user, _ := testdb.KafkaSASL(t)
	return fmt.Sprintf("kafka: {brokers: [%q], sasl: {mechanism: PLAIN, user: %q, password: %q}}, to: x", broker, user, password)
}

// Destinations are looked at side by side, those of other sources too, so that
// some that do not answer cost the time of one.
func TestDestinationsAreCheckedSideBySide(t *testing.T) {
	one, two := filepath.Join(t.TempDir(), "one.db"), filepath.Join(t.TempDir(), "two.db")
	up(t, "sqlite:"+one)
	up(t, "sqlite:"+two)
	const n = 3
	came := make([]chan struct{}, n)
	addresses := make([]string, n)
	for i := range n {
		came[i] = make(chan struct{})
	}
	for i := range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		addresses[i] = l.Addr().String()
		go func() {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_ = l.Close() // further calls are refused
			close(came[i])
			// Silent until the others have been called, or this one has been given up.
			gone := make(chan struct{})
			go func() {
				_, _ = io.Copy(io.Discard, c)
				close(gone)
			}()
			for j := range n {
				select {
				case <-came[j]:
				case <-gone:
					t.Errorf("destination %d was given up before %d was called", i, j)
				}
			}
			_ = c.Close()
		}()
	}
	yaml := fmt.Sprintf("listen: off\nsources: [{name: one, sqlite: {path: %q}}, {name: two, sqlite: {path: %q}}]\ndestinations:\n", one, two)
	for i, a := range addresses {
		yaml += fmt.Sprintf("- {name: d%d, source: %s, kafka: {brokers: [%q]}, to: x}\n", i, []string{"one", "two"}[i%2], a)
	}
	d, err := New(t.Context(), Options{Config: load(t, yaml), Logger: slog.New(slog.DiscardHandler), Stdout: os.Stderr})
	if err != nil {
		t.Fatal(err)
	}
	for i := range n {
		select {
		case <-came[i]:
		case <-time.After(30 * time.Second):
			t.Errorf("destination %d was not called", i)
		}
	}
	if err := d.Close(t.Context()); err != nil {
		t.Error(err)
	}
}
