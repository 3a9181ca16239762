package pglogin

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider"
)

// ErrDSN is pgstore.ErrDSN.
var ErrDSN = outrider.WithHint(errors.New("pgstore: cannot parse the DSN"),
	"use postgres://USER:PASSWORD@HOST:PORT/DATABASE, with special characters in the password percent-encoded (@ is %40)")

var (
	urlWithLineEnd    = regexp.MustCompile(`^postgres(ql)?://.*[\r\n]`)
	unescapedPassword = regexp.MustCompile(`^postgres(ql)?://[^/@?]*:[^/@?]*(@[^/?]+@|(@[^/?]*)?/[^?]*@[^?]*[:/])`)
	// namedParameter matches the parameters that pgx names in its errors.
	namedParameter = regexp.MustCompile(`\b(ssl(mode|certmode|cert|key|password)|connect_timeout|target_session_attrs|channel_binding|require_auth|m(in|ax)_protocol_version|service)\b`)
	rootCert       = regexp.MustCompile(`unable to (read CA file|add CA)`)
	clientCert     = regexp.MustCompile(`unable to (read|load) cert`)
)

// ParseDSN returns the configuration of a connection, with the defaults of SetDefaults.
// Its error matches ErrDSN, and quotes no part of the DSN.
func ParseDSN(dsn string) (*pgx.ConnConfig, error) {
	switch {
	case urlWithLineEnd.MatchString(dsn):
		return nil, outrider.WithHint(fmt.Errorf("%w: it contains a line end", ErrDSN), "remove it; a .env file with Windows line ends is a common cause")
	case HasUnescapedPassword(dsn):
		return nil, ErrDSN
	}
	c, err := pgx.ParseConfig(dsn)
	if name := invalidParameter(err); name != "" {
		return nil, outrider.WithHint(fmt.Errorf("%w: the setting %s is invalid", ErrDSN, name), parameterHint(name))
	} else if err != nil {
		return nil, ErrDSN
	}
	SetDefaults(c)
	return c, nil
}

// HasUnescapedPassword reports whether dsn is a URL whose password contains @ or /. pgx would
// take the rest of the password for the host or the database, and quote it in errors.
func HasUnescapedPassword(dsn string) bool { return unescapedPassword.MatchString(dsn) }

// invalidParameter returns the name of the parameter that an error of pgx is about, or "".
func invalidParameter(err error) string {
	e, ok := errors.AsType[*pgconn.ParseConfigError](err)
	if !ok {
		return ""
	}
	reason := *e
	reason.ConnString = "" // it has the names of all parameters
	switch text := reason.Error(); {
	case rootCert.MatchString(text):
		return "sslrootcert"
	case clientCert.MatchString(text):
		return "sslcert"
	default:
		return namedParameter.FindString(text)
	}
}

func parameterHint(name string) string {
	switch name {
	case "sslmode":
		return "set it, in the DSN or PGSSLMODE, to disable, allow, prefer, require, verify-ca or verify-full"
	case "sslrootcert", "sslcert", "sslkey":
		return "it must name a readable PEM file, and sslcert and sslkey must be a pair; check the DSN and the PGSSL environment variables"
	}
	return "correct it in the DSN, or in its PG environment variable"
}
