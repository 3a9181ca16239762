package pglogin

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
)

// ErrDSN is pgstore.ErrDSN.
var ErrDSN = outrider.WithHint(errors.New("pgstore: cannot parse the DSN"),
	"use postgres://USER:PASSWORD@HOST:PORT/DATABASE, with special characters in the password percent-encoded (@ is %40); "+
		"check parameters such as sslmode, the certificate files that they name, and the PG environment variables")

var (
	urlWithLineEnd    = regexp.MustCompile(`^postgres(ql)?://.*[\r\n]`)
	unescapedPassword = regexp.MustCompile(`^postgres(ql)?://[^/@?]*:[^/@?]*(@[^/?]+@|(@[^/?]*)?/[^?]*@[^?]*[:/])`)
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
	if file, ok := errors.AsType[*fs.PathError](err); ok { // the DSN is well formed, so its path is no part of a password
		return nil, outrider.WithHint(fmt.Errorf("%w: %w", ErrDSN, file), "check that this host has the file that sslrootcert, sslcert or sslkey names, in the DSN or its PG environment variable")
	}
	if err != nil {
		return nil, ErrDSN // pgx's error quotes the DSN, and cannot mask the password of a malformed one
	}
	SetDefaults(c)
	return c, nil
}

// HasUnescapedPassword reports whether dsn is a URL whose password contains @ or /. pgx would
// take the rest of the password for the host or the database, and quote it in errors.
func HasUnescapedPassword(dsn string) bool { return unescapedPassword.MatchString(dsn) }
