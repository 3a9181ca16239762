package sink

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
)

// TLS is how connections to a destination are encrypted. The zero value trusts the host's
// authorities and checks the server's name.
type TLS struct {
	// CAFile holds the authorities to trust, in PEM. "": the host's.
	CAFile string

	// CertFile and KeyFile hold the client's certificate and key, in PEM. "": none is
	// shown. Both or neither.
	CertFile, KeyFile string

	// ServerName is the name to find in the server's certificate. "": the one that was
	// dialled.
	ServerName string

	// InsecureSkipVerify takes any certificate from anybody.
	InsecureSkipVerify bool
}

// Config reads the files. An error names the field. nil: connections are not encrypted, or as
// the driver says.
func (t *TLS) Config() (*tls.Config, error) {
	if t == nil {
		return nil, nil //nolint:nilnil // as package tls has it
	}
	if (t.CertFile == "") != (t.KeyFile == "") {
		return nil, errors.New("TLS.CertFile and TLS.KeyFile must be set together")
	}
	c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: t.ServerName, InsecureSkipVerify: t.InsecureSkipVerify}
	if t.CAFile != "" {
		pem, err := os.ReadFile(t.CAFile)
		if err != nil {
			return nil, fmt.Errorf("TLS.CAFile: %w", err)
		}
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("TLS.CAFile: no certificate in %s", t.CAFile)
		}
	}
	if t.CertFile != "" {
		pair, err := tls.LoadX509KeyPair(t.CertFile, t.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("TLS.CertFile, TLS.KeyFile: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}
