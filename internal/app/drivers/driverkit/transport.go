package driverkit

import (
	"net"
	"net/http"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
	"github.com/outrider-dev/outrider/sink"
)

// RotatingTransport uses the current header values for each request, and the current
// certificates for each connection.
type RotatingTransport struct {
	Base    *http.Transport
	headers []config.Header
}

// NewRotatingTransport loads the files of t, which can be nil.
func NewRotatingTransport(t *config.TLS, headers []config.Header) (*RotatingTransport, error) {
	files, err := tlsfiles.Load(TLS(t))
	if err != nil {
		return nil, err
	}
	const connectTimeout = time.Minute // the client's timeout is shorter
	base := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext,
		TLSHandshakeTimeout: connectTimeout, ForceAttemptHTTP2: true, IdleConnTimeout: 90 * time.Second,
	}
	files.Install(base)
	return &RotatingTransport{base, headers}, nil
}

// RoundTrip implements http.RoundTripper.
func (t *RotatingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()
	r = r.Clone(ctx)
	for _, h := range t.headers {
		r.Header.Set(h.Name, h.Value.Current(ctx))
	}
	return t.Base.RoundTrip(r)
}

// TLS converts a tls block. It returns nil if t is nil.
func TLS(t *config.TLS) *sink.TLS {
	if t == nil {
		return nil
	}
	return &sink.TLS{
		CAFile: string(t.CAFile), CertFile: string(t.CertFile), KeyFile: string(t.KeyFile),
		ServerName: t.ServerName, InsecureSkipVerify: t.InsecureSkipVerify,
	}
}
