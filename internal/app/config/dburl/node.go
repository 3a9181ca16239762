package dburl

import (
	"cmp"
	"os"
	"slices"
	"strings"
)

// These are settings of node-postgres (pg), whose URLs have the native scheme.
const (
	noVerify    = "no-verify"      // an sslmode: TLS without a check of the certificate
	libpqCompat = "uselibpqcompat" // gives sslmode its usual meanings, instead of treating the secure modes as verify-full
)

// sslMode returns the mode of a URL, or else that of the environment.
func (u *foreignURL) sslMode() string {
	return cmp.Or(u.parameters.Get("sslmode"), os.Getenv("PGSSLMODE"))
}

func (u *foreignURL) hasNodeSettings() bool {
	ssl := u.parameters.Get("ssl")
	return u.isPostgres() && (u.sslMode() == noVerify || u.parameters.Has(libpqCompat) || ssl == noVerify || ssl == "true" || ssl == "1")
}

func (u *foreignURL) translateNodeSettings() {
	u.take(libpqCompat)
	if u.sslMode() == noVerify {
		u.parameters.Set("sslmode", "require")
		u.take("sslrootcert") // with it, require would verify the certificate
	}
}

// VerifyAsNode sets sslmode=verify-full in a URL with which pg 8 verifies the server's certificate and host name.
func VerifyAsNode(dsn string) string {
	u, ok := parse(dsn)
	if !ok || !u.isPostgres() || os.Getenv("NODE_TLS_REJECT_UNAUTHORIZED") == "0" {
		return dsn
	}
	p := u.parameters
	if p.Has("sslmode") && strings.EqualFold(p.Get(libpqCompat), "true") {
		return dsn
	}
	u.setDefault("sslmode", u.postgresSSLMode())
	hasFiles := p.Has("sslrootcert") || p.Has("sslcert") || p.Has("sslkey") // any of them turns on verified TLS
	if !slices.Contains([]string{"prefer", "require", "verify-ca"}, u.sslMode()) && (u.sslMode() != "" || !hasFiles) {
		return dsn
	}
	p.Set("sslmode", "verify-full")
	return u.String()
}
