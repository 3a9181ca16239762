package dburl

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// goMySQLForm matches USER:PASSWORD@NETWORK(ADDRESS)/DATABASE?PARAMETERS. The password is not escaped.
var goMySQLForm = regexp.MustCompile(`(?s)^(?:([^\s=:]*)(?::(.*))?@)?([\w.+-]*)(?:\(([^)]*)\))?/([^/?]*)(?:\?(.*))?$`)

// otherForm matches the start of a URL or a path.
var otherForm = regexp.MustCompile(`(?i)^([\w+]+://|jdbc:|sqlite:|/)`)

// goMySQLConnection matches the parameters that affect the connection, the login or TLS. The others, such as
// parseTime, readTimeout and session variables, are meant for the application's own statements.
var goMySQLConnection = regexp.MustCompile(`(?i)ssl|tls|^(timeout|serverPubKey|maxAllowedPacket|allowFallbackToPlaintext|allow\w+Passwords)$`)

// FromGoMySQL returns the URL for a DSN of github.com/go-sql-driver/mysql, and any other string unchanged.
// zone is the time zone in which the application writes, or "" for UTC. A custom network is an error,
// because the driver does not expose the dialers that an application has registered.
func FromGoMySQL(dsn string) (native, zone string, err error) {
	m := goMySQLForm.FindStringSubmatch(dsn)
	if m == nil || otherForm.MatchString(dsn) {
		return dsn, "", nil
	}
	user, password, network, address, database := m[1], m[2], m[3], m[4], m[5]
	if !slices.Contains([]string{"", "tcp", "tcp4", "tcp6", "unix"}, network) {
		if address == "" { // such as a relative path
			return dsn, "", nil
		}
		return "", "", fmt.Errorf("the MySQL address has the network %q, but custom networks are not supported; use tcp or unix, for example through a local proxy", network)
	}
	given, err := url.ParseQuery(m[6])
	if err != nil {
		return "", "", fmt.Errorf("the MySQL address has invalid parameters: %w", err)
	}
	u := foreignURL{scheme: "mysql", parameters: url.Values{"user": {user}, "password": {password}}}
	for name, values := range given {
		if goMySQLConnection.MatchString(name) {
			u.parameters[name] = values
		}
	}
	if network == "unix" {
		u.setDefault("socket", cmp.Or(address, "/tmp/mysql.sock"))
		address = "localhost"
	}
	u.location = cmp.Or(address, "127.0.0.1") + "/" + database
	u.moveLogin()
	return u.String(), cmp.Or(unlessUTC(given.Get("loc")), unlessUTC(strings.Trim(given.Get("time_zone"), `'"`))), nil
}
