package private

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/outrider-dev/outrider/admin"
)

const probeTimeout = 5 * time.Second

// Endpoint is what a command needs to reach a Server.
type Endpoint struct {
	Address string `json:"address"`
	Token   string `json:"token"`
	// Certificate identifies the process, so that a later owner of its port does not receive the token.
	Certificate []byte `json:"certificate"`
	Host        string `json:"host"`
}

// Ready reports whether the process itself responds, and can serve requests.
func (e Endpoint) Ready(ctx context.Context) bool {
	ready, _ := e.probe(ctx)
	return ready
}

// Ended reports whether a process on this host is known to have ended. One that does not respond in time can be frozen.
func (e Endpoint) Ended(ctx context.Context) bool {
	_, err := e.probe(ctx)
	return err != nil && !errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
}

// probe returns an error unless the process itself responds. It sends no token.
func (e Endpoint) probe(ctx context.Context) (ready bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, "https://"+e.Address, nil)
	if err != nil {
		return false, err
	}
	response, err := e.transport().RoundTrip(request)
	if err != nil {
		return false, err
	}
	return response.StatusCode != http.StatusServiceUnavailable, response.Body.Close()
}

// transport trusts only the certificate of the process, and uses no proxy.
func (e Endpoint) transport() *http.Transport {
	roots := x509.NewCertPool()
	if certificate, err := x509.ParseCertificate(e.Certificate); err == nil {
		roots.AddCert(certificate)
	}
	return &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13}, DisableKeepAlives: true}
}

// Client returns the settings of a client whose changes the audit log attributes to actor.
func (e Endpoint) Client(actor string) admin.ClientConfig {
	return admin.ClientConfig{URL: "https://" + e.Address, Token: e.Token + ":" + url.QueryEscape(actor), Transport: e.transport()}
}
