package config

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/route"
)

// databaseFiles checks the sources' files and DSNs. parseDSN is how the driver reads a DSN;
// only errors known to omit the password are shown.
func (k *checker) databaseFiles(parseDSN func(Source) error) {
	for i, s := range k.Sources {
		k.sourceOnHost(fmt.Sprintf("sources[%d].%s", i, s.Dialect()), s, parseDSN)
	}
}

// relayFiles checks the other files and directories that a relay opens.
func (k *checker) relayFiles() {
	for _, t := range k.TLSBlocks() {
		if !strings.HasSuffix(t.Path, ".mysql.tls") { // databaseFiles checks those
			k.tlsFiles(t.Path, t.TLS)
		}
	}
	if a := k.Admin; a != nil && a.TLS != nil && (a.TLS.CertFile == "" || a.TLS.KeyFile == "") {
		k.bad("admin.tls", "has an empty path; set cert_file and key_file to a PEM certificate and its unencrypted key")
	}
	for i, s := range k.Sources {
		k.directories(fmt.Sprintf("sources[%d]", i), s)
	}
	for i, d := range k.Destinations {
		if check := d.Sink().traits().checkFiles; check != nil {
			check(k, fmt.Sprintf("destinations[%d].%s", i, d.sinkKey()))
		}
	}
}

// directories checks those of schemas and archives. Only validation needs one in order to start.
func (k *checker) directories(path string, s Source) {
	if s.Schemas != nil && s.Schemas.Dir != "" {
		const fix = "create the directory on this host, or correct the path"
		switch _, err := os.ReadDir(string(s.Schemas.Dir)); {
		case err == nil:
		case slices.ContainsFunc(k.Destinations, func(d Destination) bool { return d.Source == s.Name && d.Validates() }):
			k.bad(path+".schemas.dir", "%v; %s", err, fix)
		default:
			k.warn(CodeConflict, path+".schemas.dir", err.Error()+", so previews cannot validate events", fix)
		}
	}
	if r := s.Retention; r != nil && r.Archive != nil && r.Archive.Dir != "" {
		if info, err := os.Stat(string(r.Archive.Dir)); err == nil && !info.IsDir() || errors.Is(err, syscall.ENOTDIR) {
			k.warn(CodeConflict, path+".retention.archive.dir", "is not a directory, so cleanup cannot archive and deletes nothing", "correct the path")
		}
	}
}

// sourceOnHost checks a source's files and DSN. path is that of its database block.
func (k *checker) sourceOnHost(path string, s Source, parseDSN func(Source) error) {
	if s.SQLite != nil {
		k.writable(path+".path", string(s.SQLite.Path))
		return
	}
	if s.MySQL != nil {
		before := len(k.problems)
		if k.tlsFiles(path+".tls", s.MySQL.TLS); len(k.problems) > before {
			return // parseDSN would report the same files
		}
	}
	switch err := parseDSN(s); {
	case err == nil:
	case s.MySQL != nil && outrider.Hint(err) != "": // from mystore.ParseDSN
		k.bad(path+".dsn", "%v; %s", err, outrider.Hint(err))
	default:
		k.bad(path+".dsn", "cannot be parsed; use %s://USER:PASSWORD@HOST:PORT/DATABASE and percent-encode special characters in the password (@ is %%40)", s.Dialect())
	}
}

// writable finds out whether a file can be written or made, without making it.
func (k *checker) writable(path, file string) {
	switch info, err := os.Stat(file); {
	case err == nil && info.IsDir():
		k.bad(path, "%s is a directory; expected a file", file)
	case err == nil && info.Mode().IsRegular():
		if err := mayWrite(file); err != nil {
			k.bad(path, "cannot be written: %v", err)
		}
	case err == nil: // a pipe or a device: opening one may do something
	case errors.Is(err, fs.ErrNotExist):
		k.folder(path, filepath.Dir(file))
	default:
		k.bad(path, "cannot be written: %v", err)
	}
}

func (k *checker) folder(path, dir string) {
	switch info, err := os.Stat(dir); {
	case err != nil:
		k.bad(path, "cannot be created: %v", err)
	case !info.IsDir():
		k.bad(path, "cannot be created: %s is not a directory", dir)
	case info.Mode().Perm()&0o222 == 0:
		k.bad(path, "cannot be created: the directory %s is not writable", dir)
	}
}

func (k *checker) readable(path string, file Path) []byte {
	if file == "" {
		return nil
	}
	if info, err := os.Stat(string(file)); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return nil // a pipe can be read only once
	}
	data, err := os.ReadFile(string(file))
	if err != nil {
		k.bad(path, "%v", err)
	}
	return data
}

func (k *checker) tlsFiles(path string, t *TLS) {
	if t == nil {
		return
	}
	if ca := k.readable(path+".ca_file", t.CAFile); ca != nil && !x509.NewCertPool().AppendCertsFromPEM(ca) {
		k.bad(path+".ca_file", "%s contains no PEM certificate", t.CAFile)
	}
	cert, key := k.readable(path+".cert_file", t.CertFile), k.readable(path+".key_file", t.KeyFile)
	if cert == nil || key == nil {
		return
	}
	if _, err := tls.X509KeyPair(cert, key); err != nil {
		k.bad(path+".cert_file", "does not form a valid key pair with key_file: %v", err)
	}
}

// dsn looks at a DSN's form. What it is stays unsaid: it is a secret.
func (k *checker) dsn(path, dsn string) {
	scheme, _, isURL := strings.Cut(dsn, "://")
	const want = "expected postgres://USER:PASSWORD@HOST:PORT/DATABASE"
	switch {
	case strings.HasPrefix(dsn, "sqlite:"), strings.HasPrefix(dsn, "file:"):
		k.bad(path, "is a SQLite path; use sqlite: {path: ...} instead of postgres")
	case mysqlForm.MatchString(dsn):
		k.bad(path, "is a MySQL URL; use mysql: {dsn: ...} instead of postgres")
	case isURL && scheme != "postgres" && scheme != "postgresql":
		// Anything may stand before :// in what is no URL, such as a password.
		if strings.Trim(scheme, "abcdefghijklmnopqrstuvwxyz0123456789+") != "" {
			scheme = "not shown"
		}
		k.bad(path, "has an unsupported scheme (%s); %s", scheme, want)
	case !isURL && !strings.Contains(dsn, "="):
		k.bad(path, "is neither a URL nor key=value pairs; %s", want)
	}
}

// mysqlForm is that of a DSN for MySQL or MariaDB: the database has to be named.
var mysqlForm = regexp.MustCompile(`^(mysql|mariadb)://[^?]+/[^/?]+(\?|$)`)

const wantMySQL = "expected mysql://USER:PASSWORD@HOST:PORT/DATABASE"

// inMemory is what a database in memory is called.
const inMemory = ":memory:"

const noMemory = "is in memory, so the application cannot write to it; use a file path"

// sqlitePath refuses what is no path: a file of that name would be made.
func (k *checker) sqlitePath(path, file string) {
	base := filepath.ToSlash(file)
	if filepath.Base(base) == inMemory {
		k.bad(path, noMemory)
		return
	}
	for _, scheme := range []string{"postgres:/", "postgresql:/", "mysql:/", "mariadb:/"} {
		if strings.Contains(base, scheme) {
			k.bad(path, "is a URL, not a file path; for a database server, use postgres: {dsn: ...} or mysql: {dsn: ...}")
			return
		}
	}
	for _, scheme := range []string{"sqlite:", "file:"} {
		if strings.HasPrefix(filepath.Base(base), scheme) || strings.Contains(base, "/"+scheme) {
			k.bad(path, "must be a plain file path; remove the prefix %q", scheme)
			return
		}
	}
}

// port says what is wrong with one; "" for nothing.
func port(p string) string {
	if _, err := net.DefaultResolver.LookupPort(context.Background(), "tcp", p); err != nil {
		return fmt.Sprintf("has an invalid port %q; expected 1 to 65535", p)
	}
	return ""
}

// portOf says what is wrong with that of a URL.
func portOf(u *url.URL) string {
	if u.Port() == "" {
		return ""
	}
	return port(u.Port())
}

// literals is a template with an x for each field: sinks make those fit.
func literals(t route.Template) string { return field.ReplaceAllString(t.String(), "x") }

var field = regexp.MustCompile(`\{[^}]*\}`)
