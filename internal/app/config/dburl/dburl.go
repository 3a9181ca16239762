// Package dburl translates the database URLs of JDBC, SQLAlchemy, Prisma, node-postgres and Rails to those of the stores.
//
// Parameters that only tune the other client are dropped. Unknown parameters are kept, so
// that the driver or the server refuses them by name.
package dburl

import (
	"cmp"
	"net/url"
	"regexp"
	"strings"
)

// Options describe the settings outside a URL.
type Options struct {
	// SeparateTLS reports that TLS is configured elsewhere, which replaces the TLS mode of a JDBC URL.
	SeparateTLS bool
}

// Translate returns the native form of another client's URL. It returns any other string unchanged.
func Translate(dsn string, o Options) string {
	if path, ok := strings.CutPrefix(dsn, "jdbc:sqlite:"); ok {
		path, _, _ = strings.Cut(path, "?")
		return "sqlite:" + strings.TrimPrefix(path, "file:")
	}
	if end := strings.IndexAny(dsn, "\r\n"); end >= 0 { // it stays unencoded, so that the store refuses it
		return Translate(dsn[:end], o) + dsn[end:]
	}
	u, ok := parse(dsn)
	if !ok || !u.foreign && !u.hasNodeSettings() {
		return dsn
	}
	if u.isPostgres() {
		u.translatePostgres()
	} else {
		u.translateMySQL(o)
	}
	u.drop(prismaTuning)
	u.moveLogin()
	return u.String()
}

// foreignURL is a URL that can be of another client.
type foreignURL struct {
	foreign    bool // its scheme, or a parameter of Prisma, shows that it is
	jdbc       bool
	scheme     string
	location   string // login, hosts and database, as written
	parameters url.Values
}

var urlForm = regexp.MustCompile(`(?is)^(jdbc:)?(postgres(?:ql)?|mysql|mariadb)(2|\+\w+)?://([^?]*)\??(.*)$`)

const prismaTuning = "connection_limit pool_timeout socket_timeout statement_cache_size pgbouncer"

// prismaParameter identifies the query of a Prisma URL, whose scheme is the native one.
var prismaParameter = regexp.MustCompile(`(^|&)(schema|` + strings.ReplaceAll(prismaTuning, " ", "|") + `)=`)

func parse(dsn string) (*foreignURL, bool) {
	m := urlForm.FindStringSubmatch(dsn)
	if m == nil {
		return nil, false
	}
	u := &foreignURL{jdbc: m[1] != "", scheme: strings.ToLower(m[2]), location: m[4], parameters: url.Values{}}
	u.foreign = u.jdbc || m[3] != "" || prismaParameter.MatchString(m[5])
	literal := u.jdbc && u.scheme == "mariadb" // MariaDB Connector/J does not decode values
	// url.ParseQuery would refuse a semicolon, which is ordinary in a JDBC password.
	for pair := range strings.SplitSeq(m[5], "&") {
		name, value, _ := strings.Cut(pair, "=")
		if strings.Contains(name, "@") { // the rest of a password with ?, which a driver's error would quote
			return nil, false
		}
		if decoded, err := url.QueryUnescape(value); err == nil && !literal {
			value = decoded
		}
		if name != "" {
			u.parameters.Set(name, value)
		}
	}
	return u, true
}

func (u *foreignURL) isPostgres() bool { return strings.HasPrefix(u.scheme, "postgres") }

func (u *foreignURL) String() string {
	query := strings.ReplaceAll(u.parameters.Encode(), "+", "%20")
	return strings.TrimSuffix(u.scheme+"://"+u.location+"?"+query, "?")
}

// take removes a parameter, in any case, and returns its value.
func (u *foreignURL) take(name string) (value string) {
	for key := range u.parameters {
		if strings.EqualFold(key, name) {
			value = u.parameters.Get(key)
			u.parameters.Del(key)
		}
	}
	return value
}

// setDefault sets a parameter unless it is present or value is empty.
func (u *foreignURL) setDefault(name, value string) {
	if value != "" && !u.parameters.Has(name) {
		u.parameters.Set(name, value)
	}
}

// drop removes the parameters in a list that is separated by white space.
func (u *foreignURL) drop(names string) {
	for name := range strings.FieldsSeq(names) {
		u.take(name)
	}
}

// moveLogin puts the parameters user and password before the host.
func (u *foreignURL) moveLogin() {
	escape := func(s string) string { return url.User(s).String() }
	user, password := escape(u.take("user")), escape(u.take("password"))
	if user == "" && password == "" {
		return
	}
	at := strings.LastIndexByte(u.location, '@')
	oldUser, oldPassword, _ := strings.Cut(u.location[:max(0, at)], ":")
	login := cmp.Or(user, oldUser) + ":" + cmp.Or(password, oldPassword)
	u.location = strings.TrimSuffix(login, ":") + "@" + u.location[at+1:]
}
