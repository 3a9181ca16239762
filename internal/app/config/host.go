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
	"github.com/outrider-dev/outrider/internal/app/config/dburl"
	"github.com/outrider-dev/outrider/route"
)

// hostChecker validates the files and directories that a configuration names on this host.
type hostChecker struct {
	*report
	advice *advisor
}

// run runs a check of local files. If its problems are tolerated, they become warnings.
func (h hostChecker) run(tolerated bool, check func()) {
	before := len(h.problems)
	check()
	for _, p := range h.problems[before:] {
		h.broken = append(h.broken, p.Path)
		if tolerated {
			h.advice.warn(CodeConflict, p.Path, p.Message, "correct it on the hosts that run a relay")
		}
	}
	if tolerated {
		h.problems = h.problems[:before]
	}
}

// databaseFiles checks the sources' files and DSNs. parseDSN is how the driver reads a DSN;
// only errors known to omit the password are shown.
func (h hostChecker) databaseFiles(parseDSN func(Source) error) {
	for i, s := range h.fileSources() {
		h.sourceOnHost(fmt.Sprintf("sources[%d].%s", i, s.Dialect()), s, parseDSN)
	}
}

// relayFiles checks the other files and directories that a relay opens.
func (h hostChecker) relayFiles() {
	for _, t := range h.TLSBlocks() {
		if !strings.HasSuffix(t.Path, ".mysql.tls") { // databaseFiles checks those
			h.tlsFiles(t.Path, t.TLS)
		}
	}
	if a := h.Admin; a != nil && a.TLS != nil && (a.TLS.CertFile == "" || a.TLS.KeyFile == "") {
		h.bad("admin.tls", "has an empty path; set cert_file and key_file to a PEM certificate and its unencrypted key")
	}
	for i, s := range h.fileSources() {
		h.directories(fmt.Sprintf("sources[%d]", i), s)
	}
	for i, d := range h.Destinations {
		if check := d.Sink().traits().checkFiles; check != nil {
			check(h, fmt.Sprintf("destinations[%d].%s", i, d.SinkKey()))
		}
	}
}

// directories checks those of schemas and archives. Only validation needs one in order to start.
func (h hostChecker) directories(path string, s Source) {
	if s.Schemas != nil && s.Schemas.Dir != "" {
		const fix = "create the directory on this host, or correct the path"
		switch _, err := os.ReadDir(string(s.Schemas.Dir)); {
		case err == nil:
		case slices.ContainsFunc(h.Destinations, func(d Destination) bool { return d.Source == s.Name && d.Validates() }):
			h.bad(path+".schemas.dir", "%v; %s", err, fix)
		default:
			h.advice.warn(CodeConflict, path+".schemas.dir", err.Error()+", so previews cannot validate events", fix)
		}
	}
	if r := s.Retention; r != nil && r.Archive != nil && r.Archive.Dir != "" {
		if info, err := os.Stat(string(r.Archive.Dir)); err == nil && !info.IsDir() || errors.Is(err, syscall.ENOTDIR) {
			h.advice.warn(CodeConflict, path+".retention.archive.dir", "is not a directory, so cleanup cannot archive and deletes nothing", "correct the path")
		}
	}
}

// sourceOnHost checks a source's files and DSN. path is that of its database block.
func (h hostChecker) sourceOnHost(path string, s Source, parseDSN func(Source) error) {
	if s.SQLite != nil {
		h.writable(path+".path", string(s.SQLite.Path))
		return
	}
	if s.MySQL != nil {
		before := len(h.problems)
		if h.tlsFiles(path+".tls", s.MySQL.TLS); len(h.problems) > before {
			return // parseDSN would report the same files
		}
	}
	switch err := parseDSN(s); {
	case err == nil:
	case outrider.Hint(err) != "": // from a store's own parser, or about IAM authentication
		h.bad(path+".dsn", "%v; %s", err, outrider.Hint(err))
	default:
		h.bad(path+".dsn", "cannot be parsed; use %s://USER:PASSWORD@HOST:PORT/DATABASE and percent-encode special characters in the password (@ is %%40)", s.Dialect())
	}
}

// writable checks that a file can be written or created. It does not create the file.
func (h hostChecker) writable(path, file string) {
	switch info, err := os.Stat(file); {
	case err == nil && info.IsDir():
		h.bad(path, "%s is a directory; expected a file", file)
	case err == nil && info.Mode().IsRegular():
		if err := mayWrite(file); err != nil {
			h.bad(path, "cannot be written: %v", err)
		}
	case err == nil: // a pipe or a device: opening one may do something
	case errors.Is(err, fs.ErrNotExist):
		h.folder(path, filepath.Dir(file))
	default:
		h.bad(path, "cannot be written: %v", err)
	}
}

func (h hostChecker) folder(path, dir string) {
	switch info, err := os.Stat(dir); {
	case err != nil:
		h.bad(path, "cannot be created: %v", err)
	case !info.IsDir():
		h.bad(path, "cannot be created: %s is not a directory", dir)
	case info.Mode().Perm()&0o222 == 0:
		h.bad(path, "cannot be created: the directory %s is not writable", dir)
	}
}

func (h hostChecker) readable(path string, file Path) []byte {
	if file == "" {
		return nil
	}
	if info, err := os.Stat(string(file)); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return nil // a pipe can be read only once
	}
	data, err := os.ReadFile(string(file))
	if err != nil {
		h.bad(path, "%v", err)
	}
	return data
}

func (h hostChecker) tlsFiles(path string, t *TLS) {
	if t == nil {
		return
	}
	if ca := h.readable(path+".ca_file", t.CAFile); ca != nil && !x509.NewCertPool().AppendCertsFromPEM(ca) {
		h.bad(path+".ca_file", "%s contains no PEM certificate", t.CAFile)
	}
	cert, key := h.readable(path+".cert_file", t.CertFile), h.readable(path+".key_file", t.KeyFile)
	if cert == nil || key == nil {
		return
	}
	if _, err := tls.X509KeyPair(cert, key); err != nil {
		h.bad(path+".cert_file", "does not form a valid key pair with key_file: %v", err)
	}
}

// dsn looks at a DSN's form. What it is stays unsaid: it is a secret.
func (k *checker) dsn(path, dsn string) {
	scheme, _, isURL := strings.Cut(dsn, "://")
	const want = "expected postgres://USER:PASSWORD@HOST:PORT/DATABASE"
	switch {
	case dburl.IsPostgresKeywords(dsn): // a value can contain ://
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
