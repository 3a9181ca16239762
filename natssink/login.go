package natssink

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"

	"github.com/nats-io/nats.go"

	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
	"github.com/outrider-dev/outrider/secret"
)

// login is a nats.Option that obtains the credentials for each connection attempt.
func (s *Sink) login(o *nats.Options) error {
	switch c := s.cfg; {
	case c.User != "":
		o.UserInfo = func() (string, string) { return c.User, s.resolve(c.PasswordSource, c.Password) }
	case c.TokenSource != nil:
		o.TokenHandler = func() string { return s.resolve(c.TokenSource, "") }
	case c.Token != "":
		o.Token = c.Token
	case c.NKeyFile != "":
		return s.nkeyLogin(o)
	case c.CredsFile != "":
		if _, err := os.Stat(c.CredsFile); err != nil {
			return fmt.Errorf("config: CredsFile: %w", err)
		}
		return nats.UserCredentials(c.CredsFile)(o)
	}
	return nil
}

// resolve records a failure for later reports, because the library's callbacks cannot return one.
func (s *Sink) resolve(source secret.Source, fixed string) string {
	ctx, cancel := context.WithTimeout(context.Background(), s.cfg.AckTimeout)
	defer cancel()
	value, err := secret.Resolve(ctx, source, fixed)
	if err != nil {
		s.credentialErr.Store(&err)
	} else {
		s.credentialErr.Store(nil)
	}
	return value
}

// nkeyLogin signs with the seed file. A nats.Conn keeps its public key, so it is closed,
// and therefore replaced, when a login finds another key in the file.
func (s *Sink) nkeyLogin(o *nats.Options) error {
	public, sign, err := readNKey(s.cfg.NKeyFile)
	if err != nil {
		return fmt.Errorf("config: NKeyFile: %w", err)
	}
	o.Nkey = public
	o.SignatureCB = func(nonce []byte) ([]byte, error) {
		current, _, err := readNKey(s.cfg.NKeyFile)
		if conn := s.conn(); err == nil && current != public && conn != nil {
			go conn.Close() // the caller holds the connection's lock
		}
		return sign(nonce)
	}
	return nil
}

func readNKey(file string) (public string, sign nats.SignatureHandler, err error) {
	var o nats.Options
	apply, err := nats.NkeyOptionFromSeed(file)
	if err == nil {
		err = apply(&o)
	}
	return o.Nkey, o.SignatureCB, err
}

// encryption requires TLS, with the current certificates for each connection attempt.
func encryption(files *tlsfiles.Loader) nats.Option {
	return func(o *nats.Options) error {
		o.Secure, o.TLSConfig = true, files.Current()
		o.RootCAsCB = func() (*x509.CertPool, error) { return files.Current().RootCAs, nil }
		if len(o.TLSConfig.Certificates) > 0 {
			o.TLSCertCB = func() (tls.Certificate, error) { return files.Current().Certificates[0], nil }
		}
		return nil
	}
}
