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
	"strconv"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/secret"
)

// ParseDSN converts a URL to a driver configuration. mystore.ParseDSN documents the parameters.
func ParseDSN(dsn string) (*mysql.Config, error) {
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

func openDB(connector connector) (*sql.DB, error) {
	c := connector.config
	if c.Timeout == 0 {
		c.Timeout = connectTimeout
	}
	c.Logger = &mysql.NopLogger{} // what it would print comes as an error, too
	c.ClientFoundRows = true      // an update that changes nothing has found its row
	c.InterpolateParams = true    // one round trip for a statement
	if err := c.Apply(mysql.Charset("utf8mb4", "utf8mb4_bin")); err != nil {
		return nil, err
	}
	if _, err := mysql.NewConnector(c); err != nil { // validates c
		return nil, err
	}
	return connector.tracker.Register(sql.OpenDB(connector)), nil
}

// answerTimeout bounds the wait for a server that has gone without a word. No
// statement of ours takes as long.
const answerTimeout = 30 * time.Second

// OpenPool returns a pool of a store. conns is its limit, and idleTimeout is the time after which the
// server closes an idle connection. 0 means none.
func OpenPool(dsn string, source secret.Source, conns int, idleTimeout time.Duration) (*sql.DB, error) {
	c, err := parseRotating(dsn, source)
	if err != nil {
		return nil, err
	}
	if c.ReadTimeout == 0 {
		c.ReadTimeout = answerTimeout
	}
	if c.WriteTimeout == 0 {
		c.WriteTimeout = answerTimeout
	}
	if idleTimeout > 0 {
		if c.Params == nil {
			c.Params = map[string]string{}
		}
		c.Params["wait_timeout"] = strconv.Itoa(int(idleTimeout.Seconds()))
	}
	c.MultiStatements = true // for pipeline; sqldb.ParseFragment keeps semicolons out of a mapping's SQL
	pool, err := openDB(connector{config: c, tracker: dbserver.For(dsn), verify: true})
	if err != nil {
		return nil, err
	}
	pool.SetConnMaxIdleTime(idleTimeout / 2)
	pool.SetMaxOpenConns(conns)
	pool.SetMaxIdleConns(max(2, conns))
	return pool, nil
}
