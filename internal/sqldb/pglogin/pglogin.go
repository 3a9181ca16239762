// Package pglogin gives each new PostgreSQL connection the common parameters, and the current
// credentials and certificates. It also has the server of each connection admitted; see package dbserver.
package pglogin

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/secret"
)

// errInvalid replaces the driver's error, which can quote the password.
var errInvalid = fmt.Errorf("%w: the current DSN, or a certificate file that it names, is invalid", secret.ErrUnavailable)

// Login tracks the credentials for one database.
type Login struct {
	source secret.Source
	dsn    atomic.Pointer[string] // the latest DSN that names the original database

	tracker *dbserver.Tracker
	host    atomic.Pointer[string] // of several, the address that last accepted a login
}

// New returns the Login of dsn. source provides later versions of the DSN, and may be nil.
func New(dsn string, source secret.Source) *Login {
	l := &Login{source: source, tracker: dbserver.For(dsn)}
	l.dsn.Store(&dsn)
	return l
}

// Refresh sets the user, password and TLS settings of c. It ignores a DSN that names
// another server or database, because a pool must not span two databases.
func (l *Login) Refresh(ctx context.Context, c *pgx.ConnConfig) error {
	dsn, err := secret.Resolve(ctx, l.source, *l.dsn.Load())
	if err != nil {
		return err
	}
	current, err := pgconn.ParseConfig(dsn) // also reads the certificates and the password file
	if err != nil {
		return errInvalid
	}
	if sameDatabase(current, &c.Config) {
		l.dsn.Store(&dsn)
	} else if current, err = pgconn.ParseConfig(*l.dsn.Load()); err != nil {
		return errInvalid
	}
	keepSettings(current, &c.Config)
	c.Config = *current
	return nil
}

// keepSettings copies everything except the login from original to current. Copying the
// login the other way would lose the client certificate, which is in an unexported field.
func keepSettings(current, original *pgconn.Config) {
	login := []string{"User", "Password", "TLSConfig", "Fallbacks", "SSLCertMode", "SSLNegotiation"}
	to, from := reflect.ValueOf(current).Elem(), reflect.ValueOf(original).Elem()
	for i := range to.NumField() {
		if field := to.Type().Field(i); field.IsExported() && !slices.Contains(login, field.Name) {
			to.Field(i).Set(from.Field(i))
		}
	}
}

func sameDatabase(a, b *pgconn.Config) bool {
	sameName := a.Database == b.Database && (a.Database != "" || a.User == b.User) // the default is the user's name
	return sameName && slices.Equal(addresses(a), addresses(b))
}

func addresses(c *pgconn.Config) []string {
	all := []string{fmt.Sprint(c.Host, ":", c.Port)}
	for _, f := range c.Fallbacks {
		all = append(all, fmt.Sprint(f.Host, ":", f.Port))
	}
	return slices.Compact(all) // sslmode=prefer lists each address twice
}
