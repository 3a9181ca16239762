// Package private lets the commands of a user reach a process of the same user, without configured credentials.
//
// The process serves the admin API on a loopback port of its own, with a random token and a certificate
// that it generates. It writes both to a file that only its user can read. A command trusts only that
// certificate, so no other program receives the token, even if the file outlasts the process.
package private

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
	"os"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/admin/access"
)

// Server serves a handler to the holders of its token.
type Server struct {
	token   string
	handler func() http.Handler
}

// NewServer returns a Server with a new token. handler returns nil until the process is ready.
func NewServer(handler func() http.Handler) *Server {
	return &Server{token: access.NewToken(), handler: handler}
}

// Listen serves on a loopback port until stop is called, which gives requests one second to finish.
func (s *Server) Listen(ctx context.Context) (_ Endpoint, stop func(), _ error) {
	public, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return Endpoint{}, nil, err
	}
	template := &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().AddDate(100, 0, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		return Endpoint{}, nil, err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return Endpoint{}, nil, err
	}
	secure := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}}, MinVersion: tls.VersionTLS13}
	server := &http.Server{Handler: s, ReadTimeout: probeTimeout, MaxHeaderBytes: 16 << 10, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)}
	go server.Serve(tls.NewListener(listener, secure)) //nolint:errcheck // it ends with stop
	host, _ := os.Hostname()                           // empty if it is unknown
	return Endpoint{Address: listener.Addr().String(), Token: s.token, Certificate: certificate, Host: host}, func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_, _ = server.Shutdown(ctx), server.Close() // Close ends the requests that remain
	}, nil
}

// ServeHTTP serves nothing without the token, not even the console's public pages.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, authentic := s.Authenticate(r)
	switch handler := s.handler(); {
	case handler == nil:
		w.WriteHeader(http.StatusServiceUnavailable)
	case !authentic:
		w.WriteHeader(http.StatusUnauthorized)
	default:
		handler.ServeHTTP(w, r)
	}
}

// Authenticate accepts the name that the holder of the token states, as a command with a database connection does.
func (s *Server) Authenticate(r *http.Request) (access.Principal, bool) {
	token, escaped, _ := strings.Cut(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), ":")
	name, err := url.QueryUnescape(escaped)
	return access.Principal{Name: name, Role: access.Admin}, err == nil && subtle.ConstantTimeCompare([]byte(token), []byte(s.token)) == 1
}
