package config

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/outrider-dev/outrider/secret"
)

// EffectiveDSN returns the DSN with the tls block added as parameters. Every connection
// must be opened with it, not with DSN. It contains the password.
func (m *MySQL) EffectiveDSN() string { return m.withTLS(m.withDatabase(m.DSN.Reveal())) }

// DSNSource provides the current value of EffectiveDSN.
func (m *MySQL) DSNSource() secret.Source {
	return secret.Func(func(ctx context.Context) (string, error) { return m.withTLS(m.withDatabase(m.DSN.Current(ctx))), nil })
}

func (m *MySQL) withTLS(dsn string) string {
	t := m.TLS
	if t == nil {
		return dsn
	}
	params := url.Values{"ssl-mode": {"VERIFY_IDENTITY"}}
	for name, value := range map[string]string{
		"ssl-ca": string(t.CAFile), "ssl-cert": string(t.CertFile), "ssl-key": string(t.KeyFile), "ssl-server-name": t.ServerName,
	} {
		if value != "" {
			params.Set(name, value)
		}
	}
	if t.InsecureSkipVerify {
		params.Set("ssl-mode", "REQUIRED")
		params.Del("ssl-ca")
	}
	dsn, _, _ = strings.Cut(dsn, "#") // parameters after a fragment would be ignored
	if strings.Contains(dsn, "?") {
		return dsn + "&" + params.Encode()
	}
	return dsn + "?" + params.Encode()
}

// IsMySQLOutbox reports whether the source reads the native outbox on MySQL, which has two layouts.
func (s *Source) IsMySQLOutbox() bool { return s.MySQL != nil && s.Table == nil && !s.inboxOnly }

// NeedsStreamLayout reports whether the source cannot run on MySQL's row layout.
func (s *Source) NeedsStreamLayout() bool {
	return s.IsMySQLOutbox() && (s.MySQL.Layout == "stream" || s.severalDestinations)
}

// layouts runs after captures, which presents a captured table as the native outbox.
func (k *checker) layouts() {
	for i := range k.Sources {
		s := &k.Sources[i]
		s.severalDestinations = s.MySQL != nil && len(k.DestinationsOf(s.Name)) > 1
		if s.MySQL != nil && s.MySQL.Layout == "stream" && s.Table != nil {
			k.bad(fmt.Sprintf("sources[%d].mysql.layout", i), "applies only to the native outbox, which this source does not read; remove it")
		}
	}
}
