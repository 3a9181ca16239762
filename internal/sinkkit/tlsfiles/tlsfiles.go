// Package tlsfiles reads certificates again for each connection, so that they can be
// replaced without a restart.
package tlsfiles

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"os"
	"sync/atomic"

	"github.com/outrider-dev/outrider/sink"
)

// Loader holds the last valid content of a set of TLS files. A nil Loader stands for
// absent TLS settings.
type Loader struct {
	files sink.TLS
	last  atomic.Pointer[tls.Config]
}

// Load reads the files for the first time. It returns nil if files is nil.
func Load(files *sink.TLS) (*Loader, error) {
	config, err := files.Config()
	if config == nil {
		return nil, err
	}
	l := &Loader{files: *files}
	l.last.Store(config)
	return l, nil
}

// Current reads the files and returns a configuration that the caller may modify. While
// they are invalid, as between the replacement of a certificate and of its key, it returns
// the last valid configuration.
func (l *Loader) Current() *tls.Config {
	if l == nil {
		return nil
	}
	if rereadable(l.files) {
		if config, err := l.files.Config(); err == nil {
			l.last.Store(config)
		}
	}
	return l.last.Load().Clone()
}

// rereadable is false if a file is a pipe, on which a second read would block.
func rereadable(files sink.TLS) bool {
	for _, name := range []string{files.CAFile, files.CertFile, files.KeyFile} {
		if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
			return false
		}
	}
	return true
}

// Handshake encrypts a client connection to address, or closes it on failure.
// It offers protocols through ALPN.
func (l *Loader) Handshake(ctx context.Context, conn net.Conn, address string, protocols ...string) (net.Conn, error) {
	config := l.Current()
	config.NextProtos = protocols
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address) // the handshake rejects an empty name
	}
	encrypted := tls.Client(conn, config)
	if err := encrypted.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return encrypted, nil
}

// Install makes t use the current files for each connection. t must have DialContext,
// TLSHandshakeTimeout and ForceAttemptHTTP2 set. Through a proxy, t keeps the first CA file.
func (l *Loader) Install(t *http.Transport) {
	if l == nil {
		return
	}
	t.TLSClientConfig = l.Current()
	if l.files.CertFile != "" {
		t.TLSClientConfig.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &l.Current().Certificates[0], nil
		}
	}
	t.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := t.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, t.TLSHandshakeTimeout)
		defer cancel()
		return l.Handshake(ctx, conn, address, "h2", "http/1.1")
	}
}
