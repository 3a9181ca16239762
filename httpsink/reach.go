package httpsink

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
)

// constantOrigin matches the scheme and authority of a template, if no field can change them.
var constantOrigin = regexp.MustCompile(`(?i)^https?://[^/?#{}]+([/?#]|$)`)

// Reach connects to each host that does not depend on the event, and verifies its
// certificate. It sends no request, and Config.Allow applies as it does to Publish.
func (s *Sink) Reach(ctx context.Context) error {
	reached := map[string]bool{"": true}
	for _, rule := range s.cfg.URLs {
		origin := constantOrigin.FindString(rule.To.String())
		u, err := url.Parse(origin)
		if err != nil || reached[origin] {
			continue
		}
		reached[origin] = true
		if err := s.connect(ctx, u); err != nil {
			return fmt.Errorf("httpsink: connect to %s: %w", u.Host, err)
		}
	}
	return nil
}

func (s *Sink) connect(ctx context.Context, u *url.URL) error {
	conn, err := s.transport.DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), u.Scheme)))
	if errors.Is(err, errForbidden) {
		return outrider.WithHint(err, "if the address is intended, add its network to http.allow")
	} else if err != nil {
		return err
	}
	defer conn.Close()
	if u.Scheme != "https" {
		return nil
	}
	config, err := s.cfg.TLS.Config()
	if err != nil {
		return err
	}
	config = cmp.Or(config, &tls.Config{})
	config.ServerName = cmp.Or(config.ServerName, u.Hostname())
	err = tls.Client(conn, config).HandshakeContext(ctx)
	return outrider.WithHint(err, cmp.Or(certificateHint(err), "check the server's certificate and the tls settings"))
}

// certificateHint returns the fix for an error about a certificate, or "" for any other.
func certificateHint(err error) string {
	invalid, _ := errors.AsType[x509.CertificateInvalidError](err)
	alert, _ := errors.AsType[*net.OpError](err)
	switch {
	case invalid.Cert != nil && invalid.Reason == x509.Expired:
		return "have the receiver renew its TLS certificate, or correct this host's clock"
	case errors.As(err, new(x509.HostnameError)):
		return "correct the URL's host or tls.server_name, or have the receiver correct its certificate"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "have the receiver send a trusted certificate chain, or add its CA to tls.ca_file"
	case alert != nil && alert.Op == "remote error" && strings.Contains(alert.Error(), "certificate"): // the alert's type is not exported
		return "set tls.cert_file and tls.key_file to a client certificate that the receiver accepts"
	}
	return ""
}
