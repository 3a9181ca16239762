package mylogin

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"

	"github.com/go-sql-driver/mysql"
)

const hintTLS = "set ssl-mode once, to VERIFY_IDENTITY (the same as tls=true), VERIFY_CA, REQUIRED, PREFERRED or DISABLED; " +
	"ssl-ca names a PEM file with the CA, ssl-cert and ssl-key those of a client certificate"

// tlsMode is a value of the MySQL client's --ssl-mode, ordered by strictness.
type tlsMode int

const (
	modeUnset tlsMode = iota
	modeDisabled
	modePreferred
	modeRequired
	modeVerifyCA
	modeVerifyIdentity
)

// sslModes has the folded values of ssl-mode, in MySQL's and PostgreSQL's spelling.
var sslModes = map[string]tlsMode{
	"disabled": modeDisabled, "disable": modeDisabled,
	"preferred": modePreferred, "prefer": modePreferred,
	"required": modeRequired, "require": modeRequired,
	"verifyca":       modeVerifyCA,
	"verifyidentity": modeVerifyIdentity, "verifyfull": modeVerifyIdentity,
}

// driverModes has the built-in values of the driver's tls parameter.
var driverModes = map[string]tlsMode{"false": modeDisabled, "preferred": modePreferred, "skip-verify": modeRequired, "true": modeVerifyIdentity}

// tlsParameters are the TLS parameters of a DSN that the driver does not know.
type tlsParameters struct{ mode, ca, cert, key, serverName string }

// cutTLSParameters removes the TLS parameters from query and returns them.
func cutTLSParameters(query url.Values) (tlsParameters, error) {
	var p tlsParameters
	fields := map[string]*string{"sslmode": &p.mode, "sslca": &p.ca, "sslrootcert": &p.ca, "sslcert": &p.cert, "sslkey": &p.key, "sslservername": &p.serverName}
	for name, values := range query {
		field := fields[foldName(name)]
		if field == nil {
			continue
		}
		for _, value := range values {
			switch {
			case value == "":
				return p, fmt.Errorf("%s is empty", name)
			case *field != "" && *field != value:
				return p, fmt.Errorf("%s is set twice, to different values", name)
			}
			*field = value
		}
		delete(query, name)
	}
	return p, nil
}

// effectiveMode combines the parameters with the driver's. A contradiction is an error, so
// that a connection is never less secure than one of them asks for.
func (p tlsParameters) effectiveMode(c *mysql.Config) (tlsMode, error) {
	mode, driverMode := sslModes[foldName(p.mode)], driverModes[c.TLSConfig]
	switch {
	case p.mode != "" && mode == modeUnset:
		return 0, fmt.Errorf("unknown ssl-mode %q", p.mode)
	case c.TLSConfig == "" && mode == modeUnset:
		mode = modeVerifyIdentity
	case c.TLSConfig == "":
	case driverMode == modeUnset, mode != modeUnset && mode != driverMode:
		return 0, fmt.Errorf("tls=%s contradicts the other TLS settings", c.TLSConfig)
	default:
		mode = driverMode
	}
	switch {
	case mode < modeRequired && p != tlsParameters{mode: p.mode}:
		return 0, errors.New("a certificate or server name is set, but the mode does not require TLS")
	case mode >= modeRequired && c.AllowFallbackToPlaintext:
		return 0, errors.New("allowFallbackToPlaintext contradicts the other TLS settings")
	case mode == modeVerifyCA && p.ca == "":
		return 0, errors.New("ssl-mode=VERIFY_CA requires ssl-ca")
	case mode == modeRequired && p.ca != "":
		return modeVerifyCA, nil
	}
	return mode, nil
}

// apply sets up TLS in c for a server named host.
func (p tlsParameters) apply(c *mysql.Config, host string) error {
	if p == (tlsParameters{}) {
		return nil
	}
	mode, err := p.effectiveMode(c)
	if err != nil || mode == modeDisabled {
		return err
	}
	if c.TLS, err = p.loadCertificates(); err != nil {
		return err
	}
	if c.TLS.ServerName == "" {
		c.TLS.ServerName = host
	}
	c.TLS.InsecureSkipVerify = mode != modeVerifyIdentity
	c.TLSConfig = "true" // FormatDSN omits c.TLS, and its result must still ask for encryption
	switch mode {
	case modePreferred:
		c.TLSConfig, c.AllowFallbackToPlaintext = "preferred", true
	case modeRequired:
		c.TLSConfig = "skip-verify"
	case modeVerifyCA:
		c.TLS.VerifyConnection = verifyChain(c.TLS.RootCAs)
	}
	return nil
}

func (p tlsParameters) loadCertificates() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: p.serverName}
	if p.ca != "" {
		pem, err := os.ReadFile(p.ca)
		if err != nil {
			return nil, fmt.Errorf("read the CA file: %w", err)
		}
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("the CA file %s contains no PEM certificate", p.ca)
		}
	}
	if (p.cert == "") != (p.key == "") {
		return nil, errors.New("ssl-cert and ssl-key must be set together")
	}
	if p.cert != "" {
		pair, err := tls.LoadX509KeyPair(p.cert, p.key)
		if err != nil {
			return nil, fmt.Errorf("load the client certificate: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// verifyChain accepts a server certificate with any name if one of roots issued it.
func verifyChain(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(s tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, cert := range s.PeerCertificates[1:] { // never empty on a client
			options.Intermediates.AddCert(cert)
		}
		_, err := s.PeerCertificates[0].Verify(options)
		return err
	}
}

// tlsHint returns advice for a failed TLS handshake, or "" for any other error.
func tlsHint(err error) string {
	alert, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.As(err, new(x509.HostnameError)):
		return "connect to a host name that the server's certificate lists, or set that name with ssl-server-name in the DSN or tls.server_name in the configuration file"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "name the CA that issued the server's certificate with ssl-ca=FILE in the DSN or tls.ca_file in the configuration file"
	case errors.Is(err, mysql.ErrInvalidConn): // how TLS 1.3 reports a rejected client certificate
		return "the server closed the connection during login: check the address, the server's log and the client certificate, if any"
	case errors.As(err, new(tls.RecordHeaderError)), alert != nil && alert.Op == "remote error":
		return "the server or a proxy offers TLS, but the handshake failed: correct its TLS settings, or add ssl-mode=DISABLED to the DSN to connect without encryption"
	case errors.Is(err, mysql.ErrNoTLS):
		return "enable TLS on the server, or remove the TLS settings to connect without encryption"
	}
	return ""
}
