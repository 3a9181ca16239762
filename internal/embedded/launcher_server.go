package embedded

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/daemon"
)

// launcherServer serves the admin API to the launcher. It is independent of the console and its access rules.
type launcherServer struct {
	token      string
	supervisor atomic.Pointer[daemon.Supervisor] // nil until the sources are open
}

// listen serves on a loopback port until ctx ends.
func (s *launcherServer) listen(ctx context.Context) (Instance, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return Instance{}, err
	}
	template := &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().AddDate(100, 0, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return Instance{}, err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return Instance{}, err
	}
	s.token = access.NewToken()
	secure := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}}, MinVersion: tls.VersionTLS13}
	server := &http.Server{Handler: s, ReadTimeout: probeTimeout, MaxHeaderBytes: 16 << 10, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)}
	go server.Serve(tls.NewListener(listener, secure)) //nolint:errcheck // it ends with ctx
	context.AfterFunc(ctx, func() { _ = server.Close() })
	return Instance{Address: listener.Addr().String(), Token: s.token, Certificate: certificate}, nil
}

// ServeHTTP serves nothing without the token, not even the console's public pages.
func (s *launcherServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, authentic := s.authenticate(r)
	switch supervisor := s.supervisor.Load(); {
	case supervisor == nil:
		w.WriteHeader(http.StatusServiceUnavailable)
	case !authentic:
		w.WriteHeader(http.StatusUnauthorized)
	default:
		supervisor.Current().PrivateAdmin().ServeHTTP(w, r)
	}
}

// authenticate accepts the name that the holder of the token states, as a command with a database connection does.
func (s *launcherServer) authenticate(r *http.Request) (access.Principal, bool) {
	token, escaped, _ := strings.Cut(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), ":")
	name, err := url.QueryUnescape(escaped)
	return access.Principal{Name: name, Role: access.Admin}, err == nil && subtle.ConstantTimeCompare([]byte(token), []byte(s.token)) == 1
}
