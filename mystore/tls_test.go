package mystore_test

import (
	"crypto/x509"
	"errors"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/mystore"
)

func TestTLSServerNameIsTheHost(t *testing.T) {
	for dsn, want := range map[string]string{
		"mysql://u@db.test/d?tls=true":                            "db.test",
		"mysql://u@[::1]:3307/d?tls=1":                            "::1",
		"mysql://u@db.test/d?tls=true&socket=/run/mysqld.sock":    "db.test",
		"mysql://u@db.test/d?ssl-mode=VERIFY_IDENTITY":            "db.test",
		"mysql://u@db.test/d?tls=true&ssl-server-name=other.test": "other.test",
	} {
		c, err := mystore.ParseDSN(dsn)
		if err != nil || c.TLS == nil {
			t.Errorf("%s: no TLS, error %v", dsn, err)
		} else if c.TLS.ServerName != want || c.TLS.InsecureSkipVerify || c.AllowFallbackToPlaintext {
			t.Errorf("%s: server name %q, want %q, verified", dsn, c.TLS.ServerName, want)
		}
	}
}

func TestTLSModes(t *testing.T) {
	ca, cert, key := testdb.MySQLCerts(t)
	files := strings.NewReplacer("$ca", url.QueryEscape(ca), "$cert", url.QueryEscape(cert), "$key", url.QueryEscape(key),
		"$other", url.QueryEscape(testtls.NewAuthority(t).File))
	onEach(t, func(t *testing.T, db *testDB) {
		name := testdb.DatabaseName(t, db.dsn)
		certUser := "x509" + name[len(name)-12:]
		db.exec(t, "create user "+certUser+" require x509")
		defer db.exec(t, "drop user "+certUser)
		db.exec(t, "grant select on "+name+".* to "+certUser)
		for _, c := range []struct{ user, host, params, want string }{
			{"root", "localhost", "ssl-mode=VERIFY_IDENTITY&ssl-ca=$ca", "encrypted"},
			{"root", "localhost", "tls=true&ssl-ca=$ca", "encrypted"},
			{"root", "localhost", "sslmode=verify-full&sslrootcert=$ca", "encrypted"},
			{"root", "localhost", "tls=true", "unknown CA"},
			{"root", "localhost", "ssl-ca=$other", "unknown CA"},
			{"root", "localhost", "ssl-ca=$ca&ssl-server-name=other.test", "wrong name"},
			{"root", "127.0.0.1", "ssl_ca=$ca", "wrong name"},
			{"root", "127.0.0.1", "ssl-ca=$ca&ssl-server-name=localhost", "encrypted"},
			{"root", "127.0.0.1", "ssl-mode=VERIFY_CA&ssl-ca=$ca", "encrypted"},
			{"root", "127.0.0.1", "ssl-mode=VERIFY_CA&ssl-ca=$other", "unknown CA"},
			{"root", "127.0.0.1", "ssl-mode=REQUIRED&ssl-ca=$other", "unknown CA"},
			{"root", "127.0.0.1", "ssl-mode=REQUIRED", "encrypted"},
			{"root", "127.0.0.1", "sslMode=PREFERRED", "encrypted"},
			{"root", "127.0.0.1", "", "encrypted"},
			{"root", "127.0.0.1", "timeout=30s", "encrypted"},
			{certUser, "localhost", "ssl-ca=$ca", "denied"},
			{certUser, "localhost", "ssl-ca=$ca&ssl-cert=$cert&ssl-key=$key", "encrypted"},
			{certUser, "localhost", "tls=skip-verify&ssl-cert=$cert&ssl-key=$key", "encrypted"},
		} {
			u, err := url.Parse(db.dsn)
			if err != nil {
				t.Fatal(err)
			}
			u.User, u.Host, u.RawQuery = url.User(c.user), net.JoinHostPort(c.host, u.Port()), files.Replace(c.params)
			if got := connectionOutcome(t, u.String()); got != c.want {
				t.Errorf("%s?%s: %s, want %s", c.host, c.params, got, c.want)
			}
		}
	})
}

func connectionOutcome(t *testing.T, dsn string) string {
	t.Helper()
	db, err := mystore.OpenDB(dsn)
	if err != nil {
		return err.Error()
	}
	defer db.Close()
	var name, cipher string
	switch err := db.QueryRow("show session status like 'Ssl_cipher'").Scan(&name, &cipher); {
	case err == nil && cipher == "":
		return "not encrypted"
	case err == nil:
		return "encrypted"
	case outrider.Hint(mystore.Explain(err)) == "":
		return "no hint: " + err.Error()
	case errors.As(err, new(x509.HostnameError)):
		return "wrong name"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "unknown CA"
	case errors.Is(err, &mysql.MySQLError{Number: 1045}):
		return "denied"
	default:
		return err.Error()
	}
}
