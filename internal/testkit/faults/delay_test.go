package faults

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestPipelineIsDelayedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay, responses = time.Second, "abcde"
		var p Proxy
		p.SetDelay(delay)
		source, server := io.Pipe()
		client := p.delayed(source, t.Context().Done())
		go func() {
			defer server.Close()
			for _, response := range []byte(responses) {
				if _, err := server.Write([]byte{response}); err != nil {
					t.Error(err)
				}
			}
		}()
		began := time.Now()
		got, err := io.ReadAll(client)
		if elapsed := time.Since(began); err != nil || string(got) != responses || elapsed != delay {
			t.Errorf("got %q, %v after %v, want %q after %v", got, err, elapsed, responses, delay)
		}
	})
}

func TestDistantStartsProxyOnlyForDelay(t *testing.T) {
	server := "postgres://app@" + NewProxy(t, Unresponsive).Addr() + "/shop"
	for _, c := range []struct {
		delay, dsn string
		proxied    bool
	}{{"2ms", server, true}, {"", server, false}, {"0", server, false}, {"2ms", "sqlite:shop.db", false}} {
		t.Setenv(EnvDelay, c.delay)
		if got := Distant(t, c.dsn); (got != c.dsn) != c.proxied {
			t.Errorf("%+v: got %s", c, got)
		}
	}
	t.Setenv(EnvDelay, "2")
	if _, _, err := StartDistant(server); err == nil {
		t.Error("a delay without a unit was accepted")
	}
}
