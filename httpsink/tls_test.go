package httpsink

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/sink"
)

func TestTLS(t *testing.T) {
	a := testtls.NewAuthority(t)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.TLS = a.Server("hooks.test")
	server.StartTLS()
	t.Cleanup(server.Close)
	for what, c := range a.Clients("hooks.test") {
		s := open(t, Config{Allow: loopback, TLS: c.TLS})
		t.Cleanup(func() { _ = s.Close(t.Context()) })
		r := publish(t, s, message(server.URL, "{}"))[0]
		if c.OK && r.Status != sink.Delivered || !c.OK && (r.Status == sink.Delivered || r.Class != sink.ClassUnreachable) {
			t.Errorf("%s: %v %q %v", what, r.Status, r.Class, r.Err)
		}
		want := map[string]string{"wrong server name": "tls.server_name", "unknown authority": "tls.ca_file", "host's authorities": "tls.ca_file"}[what]
		if r.Err != nil && strings.Contains(r.Err.Error(), "remote error") { // the connection can also be reset first
			want = "tls.cert_file"
		}
		if !strings.Contains(outrider.Hint(r.Err), want) {
			t.Errorf("%s: the hint for %v is %q", what, r.Err, outrider.Hint(r.Err))
		}
	}
}

func TestExpiredCertificate(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	config := server.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	config.Time = func() time.Time { return server.Certificate().NotAfter.Add(time.Hour) }
	_, err := tls.Dial("tcp", server.Listener.Addr().String(), config)
	if hint := outrider.Hint(failed(t.Context(), err, false).Err); !strings.Contains(hint, "renew") {
		t.Errorf("the hint for %v is %q", err, hint)
	}
}

// Of many hosts only those are remembered of which there is something to know.
func TestManyHosts(t *testing.T) {
	s := open(t, Config{Allow: loopback, MaxPerSecond: 10})
	down := s.host("down")
	for range hostFailures {
		leave, _ := down.enterUntried(t.Context())
		leave(sink.Result{Status: sink.NotSent, Class: sink.ClassUnreachable})
	}
	busy, _ := s.host("busy").enterUntried(t.Context())
	for i := range 10 * hostsMost {
		s.host(strconv.Itoa(i))
	}
	if n := len(s.hosts); n > hostsMost || s.hosts["down"] != down || s.hosts["busy"] == nil {
		t.Errorf("%d hosts are remembered, with those that are down or busy: %v", n, s.hosts["down"] == down)
	}
	busy(sink.Result{})
}
