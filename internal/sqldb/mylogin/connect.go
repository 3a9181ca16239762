// Package mylogin opens connections to MySQL and MariaDB, with the session settings of an outbox and the
// current credentials. It has their server admitted (see package dbserver), and classifies their errors.
package mylogin

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/secret"
)

// ParseDSN converts a URL to a driver configuration. mystore.ParseDSN documents the parameters.
func ParseDSN(dsn string) (*mysql.Config, error) {
	if strings.ContainsAny(dsn, "\r\n") {
		return nil, outrider.WithHint(errors.New("mystore: the DSN contains a line end"), "remove it; a .env file with Windows line ends is a common cause")
	}
	u, err := url.Parse(dsn)
	if err != nil { // not wrapped: even its cause can quote part of the password
		return nil, outrider.WithHint(errors.New("mystore: the DSN is not a valid URL"), hintDSN)
	}
	name := strings.TrimPrefix(u.Path, "/")
	switch {
	case u.Scheme != "mysql" && u.Scheme != "mariadb":
		return nil, outrider.WithHint(fmt.Errorf("mystore: unsupported DSN scheme %q", u.Scheme+"://"), hintDSN)
	case name == "" || strings.Contains(name, "/"):
		return nil, outrider.WithHint(errors.New("mystore: the DSN has no database name"), hintDSN)
	}
	query, err := parseParameters(u.RawQuery)
	if err != nil {
		return nil, err
	}
	socket := query.Get("socket")
	query.Del("socket")
	encryption, err := cutTLSParameters(query)
	if err != nil {
		return nil, tlsSettingsError(err)
	}
	if err := refuseForeignParameters(query); err != nil {
		return nil, err
	}
	// The driver takes the TLS server name from the address while it parses.
	host, port := cmp.Or(u.Hostname(), "127.0.0.1"), cmp.Or(u.Port(), "3306")
	c, err := mysql.ParseDSN("tcp(" + net.JoinHostPort(host, port) + ")/?" + query.Encode())
	if err != nil {
		return nil, outrider.WithHint(fmt.Errorf("mystore: invalid DSN parameters: %w", err), hintParameters)
	}
	if encryption == (tlsParameters{}) && c.TLSConfig == "" && socket == "" {
		encryption.mode = "PREFERRED"
	}
	if err := encryption.apply(c, host); err != nil {
		return nil, tlsSettingsError(err)
	}
	c.User, c.DBName = u.User.Username(), name
	c.Passwd, _ = u.User.Password()
	if socket != "" {
		c.Net, c.Addr = "unix", socket
	}
	return c, nil
}

func tlsSettingsError(err error) error {
	return outrider.WithHint(fmt.Errorf("mystore: invalid TLS settings: %w", err), hintTLS)
}

// connectTimeout bounds a connection of which the DSN says nothing.
const connectTimeout = 10 * time.Second

// newConnector completes the configuration of a DSN. source provides later versions of it, and may be nil.
func newConnector(dsn string, source secret.Source) (connector, error) {
	c, err := parseRotating(dsn, source)
	if err != nil {
		return connector{}, err
	}
	if c.Timeout == 0 {
		c.Timeout = connectTimeout
	}
	c.Logger = &mysql.NopLogger{} // what it would print comes as an error, too
	c.ClientFoundRows = true      // an update that changes nothing has found its row
	c.InterpolateParams = true    // one round trip for a statement
	if err := c.Apply(mysql.Charset("utf8mb4", "utf8mb4_bin")); err != nil {
		return connector{}, err
	}
	_, err = mysql.NewConnector(c) // validates c
	return connector{config: c, tracker: dbserver.For(dsn)}, err
}

// OpenDB is mystore.OpenDB for a DSN that source, if not nil, can replace; see mystore.Config.DSNSource.
// With limited, the server ends idle transactions; see connpool.AbandonedAfter.
func OpenDB(dsn string, source secret.Source, limited bool) (*sql.DB, error) {
	c, err := newConnector(dsn, source)
	if err != nil {
		return nil, err
	}
	c.limited = limited
	db := c.tracker.Register(sql.OpenDB(c))
	if limited {
		db.SetConnMaxIdleTime(connpool.AbandonedAfter / 2)
	}
	return db, nil
}
