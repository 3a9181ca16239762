package config

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
)

// What is empty says where it was taken from.
func TestEmptySecretNamesItsVariable(t *testing.T) {
	for dsn, want := range map[string]string{
		`"${EMPTY}"`:         "dsn: is empty: the environment variable EMPTY has no value",
		`"${NOWHERE:-}"`:     "dsn: is empty: the environment variable NOWHERE has no value",
		"{env: EMPTY}":       "dsn: is empty: the environment variable EMPTY has no value",
		"{file: /dev/null}":  "dsn: is empty: no value in the file /dev/null",
		`""`:                 "dsn: is empty\n",
		`"${EMPTY}${EMPTY}"`: "dsn: is empty\n",
	} {
		_, err := Parse("f", []byte("sources: [{name: shop, postgres: {dsn: "+dsn+"}}]\ndestinations: [{name: d, log: {}}]\n"), environment)
		if err == nil || !strings.Contains(err.Error()+"\n", want) {
			t.Errorf("%s: %v, want %q", dsn, err, want)
		}
	}
}

// So do paths that are needed and numbers; a text may be meant to be empty.
func TestEmptyValueNamesItsVariable(t *testing.T) {
	for _, test := range []struct{ path, rest, want string }{
		{`"${EMPTY}"`, "", "path: is empty: the environment variable EMPTY has no value"},
		{`a.db`, `relay: {grace: "${EMPTY}"}`, "grace: is empty: the environment variable EMPTY has no value"},
		{`a.db`, `relay: {max_exceptions: "${EMPTY}"}`, "max_exceptions: is empty: the environment variable EMPTY has no value"},
		{`a.db`, `relay: {grace: ""}`, `grace: is ""; expected a duration with a unit, such as 250ms, 5s, 1h30m or 14d`},
		{`a.db`, `relay: {max_records_in_flight: ""}`, `max_records_in_flight: is ""; expected an integer`},
		{`a.db`, `listen: "${EMPTY:-off}"`, ""},
	} {
		_, err := Parse("f", []byte(test.rest+"\nsources: [{name: shop, sqlite: {path: "+test.path+"}}]\ndestinations: [{name: d, match: \"${EMPTY}\", log: {file: \"${NOWHERE:-}\"}}]\n"), environment)
		if (err == nil) != (test.want == "") || err != nil && !strings.HasSuffix(err.Error(), test.want) {
			t.Errorf("%s, %s: %v, want %q", test.path, test.rest, err, test.want)
		}
	}
}

// A kind that is not known is told before what else is missing.
func TestAdhocSaysWhatIsWrong(t *testing.T) {
	for _, test := range []struct{ db, to, want string }{
		{"sqlite:x", "ftp://x", `the destination URL "ftp://x" has a missing or unsupported scheme`},
		{"sqlite:x", "ftp://x/y", `the destination URL "ftp://x/y" has a missing or unsupported scheme`},
		{"sqlite:x", "amqp://h", `the destination URL "amqp://h" needs a host and a target`},
		{"sqlite:x", "redis://a:b%@h/x", `cannot parse the credentials in the destination URL; percent-encode special characters`},
		{"sqlite:x", "kafka", `the destination URL "kafka" has a missing or unsupported scheme`},
		{"sqlite:x", "kafka://h", `the destination URL "kafka://h" needs a host and a target`},
		{"sqlite:", "", `the database URL "sqlite:" has no file path`},
		{"sqlite://", "", `the database URL "sqlite://" has no file path`},
		{"sqlite::memory:", "", `the database "sqlite::memory:" is in memory, so the application cannot write to it; use a file path`},
		{"SQLite:", "", `the database URL "sqlite:" has no file path`},
		{"mysql://x", "", `the database URL "mysql://x" needs a host and a database name`},
		{"MariaDB://a:b@x/?tls=true", "", `the database URL "mariadb://a:xxxxx@x/?tls=true" needs a host and a database name`},
		{"oracle://x/y", "", `the database URL "oracle://x/y" has a missing or unsupported scheme`},
	} {
		_, err := Adhoc(test.db, test.to)
		if err == nil || err.Error() != test.want || !strings.HasPrefix(outrider.Hint(err), "use ") {
			t.Errorf("%s to %s: %v with hint %q, want %q", test.db, test.to, err, outrider.Hint(err), test.want)
		}
	}
}
