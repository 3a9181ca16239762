package daemon

import (
	"net"
	"net/http"
	"time"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/tlsfiles"
)

// rotatingTransport uses the current header values for each request, and the current
// certificates for each connection.
type rotatingTransport struct {
	base    *http.Transport
	headers []config.Header
}

func newRotatingTransport(t *config.TLS, headers []config.Header) (*rotatingTransport, error) {
	files, err := tlsfiles.Load(encryption(t))
	if err != nil {
		return nil, err
	}
	const connectTimeout = time.Minute // the client's timeout is shorter
	base := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext,
		TLSHandshakeTimeout: connectTimeout, ForceAttemptHTTP2: true, IdleConnTimeout: 90 * time.Second,
	}
	files.Install(base)
	return &rotatingTransport{base, headers}, nil
}

// RoundTrip implements http.RoundTripper.
func (t *rotatingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()
	r = r.Clone(ctx)
	for _, h := range t.headers {
		r.Header.Set(h.Name, h.Value.Current(ctx))
	}
	return t.base.RoundTrip(r)
}
