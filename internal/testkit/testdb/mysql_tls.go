package testdb

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/go-sql-driver/mysql"
)

// EnvMySQLCerts names the directory with the certificates of the MySQL and MariaDB servers.
const EnvMySQLCerts = "OUTRIDER_TEST_MYSQL_CERTS"

// MySQLCerts returns the files of the servers' CA and of a client certificate that it
// signed. The servers' own certificate is valid for the name localhost only.
func MySQLCerts(t testing.TB) (ca, cert, key string) {
	t.Helper()
	dir := lookup(t, EnvMySQLCerts)
	return filepath.Join(dir, "ca.pem"), filepath.Join(dir, "client.pem"), filepath.Join(dir, "client-key.pem")
}

// registerMySQLTLS registers the URL's ssl-ca with the driver and returns the name of
// that configuration, or "" if the URL has no ssl-ca.
func registerMySQLTLS(u *url.URL) (string, error) {
	file := u.Query().Get("ssl-ca")
	if file == "" {
		return "", nil
	}
	pem, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return "", fmt.Errorf("no certificate in %s", file)
	}
	name := fmt.Sprintf("testdb-%x", sha256.Sum256(pem))
	return name, mysql.RegisterTLSConfig(name, &tls.Config{RootCAs: roots})
}
