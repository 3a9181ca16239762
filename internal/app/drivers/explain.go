package drivers

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/pgstore"
)

// Result codes of SQLite.
const (
	sqliteReadOnly = 8
	sqliteNotADB   = 26
)

// Explain adds a hint to a database or network error that has none.
func Explain(err error) error {
	if err == nil || outrider.Hint(err) != "" {
		return err
	}
	var lite interface{ Code() int } // the error type of the SQLite driver, which this package does not link
	switch {
	case errors.As(err, new(*mysql.MySQLError)):
		return mystore.Explain(err)
	case errors.As(err, new(*pgconn.PgError)), errors.As(err, new(*pgconn.ConnectError)), errors.As(err, new(*pgconn.ParseConfigError)):
		return pgstore.Explain(err)
	case errors.As(err, new(*net.DNSError)):
		return outrider.WithHint(err, "cannot resolve the host name; check its spelling and the DNS settings")
	case IsUnreachable(err):
		return outrider.WithHint(err, "check the address and that the server is running")
	case errors.As(err, &lite) && lite.Code()&0xff == sqliteNotADB:
		return outrider.WithHint(err, "the file is not a SQLite database, or is encrypted; check the path")
	case errors.As(err, &lite) && lite.Code()&0xff == sqliteReadOnly:
		return outrider.WithHint(err, "give this user write access to the database file and its directory; SQLite needs it for its WAL files, even for reads")
	case strings.Contains(err.Error(), "unable to open database file"):
		return outrider.WithHint(err, "check that the path names a file in an existing, writable directory")
	}
	return err
}

// IsUnreachable reports whether the server did not respond, so that a later attempt can succeed.
func IsUnreachable(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.As(err, new(*net.OpError)) || errors.As(err, new(*net.DNSError)) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, io.EOF) ||
		errors.As(err, &timeout) && timeout.Timeout()
}
