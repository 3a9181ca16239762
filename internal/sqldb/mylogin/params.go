package mylogin

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

const (
	hintDSN        = "write mysql://user:password@host:3306/database, and percent-encode special characters in the password (@ is %40, / is %2F)"
	hintParameters = "a DSN takes the TLS parameters (ssl-mode, ssl-ca, ssl-cert, ssl-key, ssl-server-name), socket, the parameters of github.com/go-sql-driver/mysql and session variables; remove any other"
)

var parameterName = regexp.MustCompile(`^[\w.-]+$`)

// parseParameters parses a DSN's query. It does not quote a malformed one, which may be
// the rest of a password that contains a question mark.
func parseParameters(raw string) (url.Values, error) {
	query, err := url.ParseQuery(raw)
	valid := err == nil
	for name := range query {
		valid = valid && parameterName.MatchString(name)
	}
	if !valid {
		return nil, outrider.WithHint(errors.New("mystore: the DSN's parameters are malformed"),
			"write ?name=value&name=value, and percent-encode special characters in the values and the password")
	}
	return query, nil
}

// foldName removes the differences between spellings such as ssl-mode, ssl_mode and sslMode.
func foldName(name string) string {
	return strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(name))
}

// refuseForeignParameters rejects well-known parameters of other clients. The driver would
// log in, possibly without the encryption they ask for, and then send them in a SET statement.
func refuseForeignParameters(query url.Values) error {
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if hint := foreignParameterHint(name); hint != "" {
			return outrider.WithHint(fmt.Errorf("mystore: the DSN parameter %s is not supported", name), hint)
		}
	}
	return nil
}

var foreignTLSParameter = regexp.MustCompile(`^(use|require|enabled?)?(ssl|tls)|certificate|keystore|truststore|sslcert`)

// foreignParameterHint says what replaces another client's parameter. It returns "" for a
// name that may be a driver parameter or a session variable.
func foreignParameterHint(name string) string {
	if name == "tls" || strings.EqualFold(name, "time_zone") {
		return ""
	}
	folded := foldName(name)
	switch folded {
	case "servertimezone", "connectiontimezone", "timezone":
		return "remove it: connections use UTC; for an adopted table that stores local times, set table.zone (DATETIME) or table.timestamp_zone (TIMESTAMP) in the configuration file"
	case "user", "username", "password", "passwd", "pwd":
		return hintDSN
	case "connecttimeout":
		return "use timeout=10s, with a unit"
	case "sockettimeout":
		return "use readTimeout=30s and writeTimeout=30s, with a unit"
	case "unixsocket", "socketpath":
		return "use socket=/path/to/mysqld.sock"
	case "characterencoding", "useunicode", "encoding":
		return "remove it: connections use utf8mb4"
	case "allowpublickeyretrieval", "autoreconnect", "reconnect", "rewritebatchedstatements", "zerodatetimebehavior",
		"uselegacydatetimecode", "connectionlimit", "pool", "serverversion",
		"strict": // the driver panics on this one
		return hintParameters
	}
	switch {
	case foreignTLSParameter.MatchString(folded):
		return hintTLS
	case strings.Contains(name, "-"):
		return hintParameters
	}
	return ""
}
