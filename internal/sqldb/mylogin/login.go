package mylogin

import (
	"context"
	"sync/atomic"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider/secret"
)

// parseRotating returns a configuration that refreshes its login for each connection.
func parseRotating(dsn string, source secret.Source) (*mysql.Config, error) {
	c, err := ParseDSN(dsn)
	if err != nil {
		return nil, err
	}
	l := &login{source: source}
	l.dsn.Store(&dsn)
	return c, c.Apply(mysql.BeforeConnect(l.refresh))
}

// login tracks the credentials for one database.
type login struct {
	source secret.Source
	dsn    atomic.Pointer[string] // the latest DSN that names the original database
}

// refresh sets the user, password and TLS settings of c. It ignores a DSN that names
// another server or database, because a pool must not span two databases.
func (l *login) refresh(ctx context.Context, c *mysql.Config) error {
	dsn, err := secret.Resolve(ctx, l.source, *l.dsn.Load())
	if err != nil {
		return err
	}
	current, err := ParseDSN(dsn) // also reads the certificates
	if err != nil {
		return err
	}
	if current.Addr == c.Addr && current.DBName == c.DBName {
		l.dsn.Store(&dsn)
	} else if current, err = ParseDSN(*l.dsn.Load()); err != nil {
		return err
	}
	c.User, c.Passwd = current.User, current.Passwd
	c.TLS, c.AllowFallbackToPlaintext = current.TLS, current.AllowFallbackToPlaintext
	return nil
}
