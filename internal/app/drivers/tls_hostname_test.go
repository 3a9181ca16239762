package drivers

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/sink"
)

// Both certificates list 127.0.0.1, so a sink that verified the address would accept both.
func TestSinksVerifyTheConfiguredHostName(t *testing.T) {
	for _, c := range []struct{ kind, settings, to, greeting string }{
		{"kafka", "brokers: ['HOST']", "a", ""},
		{"rabbitmq", "urls: ['amqps://HOST']", "a/b", ""},
		{"nats", "urls: ['tls://HOST']", "a", "INFO {\"tls_required\":true}\r\n"},
		{"redis", "addresses: ['HOST']", "a", ""},
		{"http", "allow: [127.0.0.1/32]", "https://HOST/", ""},
	} {
		for _, name := range []string{"localhost", "other.test"} {
			t.Run(c.kind+"/"+name, func(t *testing.T) {
				ca := testtls.NewAuthority(t)
				host, handshake := acceptOneHandshake(t, ca.Server(name), c.greeting)
				file := fmt.Sprintf("{sources: [{name: s, sqlite: {path: a.db}}], destinations: [{name: d, to: %q, %s: {%s, tls: {ca_file: %q}}}]}", c.to, c.kind, c.settings, ca.File)
				cfg, err := alldrivers.Link(config.Parse("f", []byte(strings.ReplaceAll(file, "HOST", host)), os.LookupEnv))
				if err != nil {
					t.Fatal(err)
				}
				s, err := OpenSink(cfg.Destinations[0], io.Discard, slog.New(slog.DiscardHandler))
				if err != nil {
					t.Fatal(err)
				}
				defer s.Close(t.Context())
				var publishing sync.WaitGroup
				defer publishing.Wait()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				publishing.Go(func() {
					s.Publish(ctx, sink.Batch{Messages: []sink.Message{{Record: &outrider.Record{}}}, Report: func(int, sink.Result) {}})
				})
				select {
				case err := <-handshake:
					if (err == nil) != (name == "localhost") {
						t.Errorf("handshake error: %v", err)
					}
				case <-ctx.Done():
					t.Error("the sink did not connect")
				}
			})
		}
	}
}

// acceptOneHandshake listens on localhost and reports the result of the first TLS handshake.
func acceptOneHandshake(t *testing.T, c *tls.Config, greeting string) (string, <-chan error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	c.ClientAuth = tls.NoClientCert
	result := make(chan error, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer l.Close()
		defer conn.Close()
		fmt.Fprint(conn, greeting)
		result <- tls.Server(conn, c).Handshake()
	}()
	return fmt.Sprintf("localhost:%d", l.Addr().(*net.TCPAddr).Port), result
}
