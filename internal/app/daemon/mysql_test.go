package daemon

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// Whatever keeps a source on MySQL or MariaDB from being opened says what to do.
func TestStartErrorsOfMySQL(t *testing.T) {
	for name, server := range map[string]func(testing.TB) string{"mysql": testdb.MySQL, "mariadb": testdb.MariaDB} {
		t.Run(name, func(t *testing.T) {
			dsn := server(t)
			for what, c := range map[string]struct{ dsn, want string }{
				"no tables":      {dsn, "the outbox has not been migrated: table outbox_events does not exist | run: outrider migrate up"},
				"no database":    {strings.Replace(dsn, testdb.DatabaseName(t, dsn), "nowhere", 1), "the database does not exist: check its name in the DSN"},
				"wrong password": {strings.Replace(dsn, "root@", "root:wrong@", 1), "check the user and password in the DSN"},
				"no server":      {"mysql://u@127.0.0.1:1/x", "connection refused | check the address and that the server is running"},
				"no port":        {"mysql://u:s3cr3t@h:x/y", "the DSN is not a valid URL"},
				"unknown TLS":    {testdb.WithParams(dsn, "tls=maybe"), "unknown config name: maybe"},
			} {
				if got := startError(t, fmt.Sprintf("listen: off\nsources: [{name: s, mysql: {dsn: %q}}]", c.dsn)+toLog); !strings.Contains(got, c.want) {
					t.Errorf("%s:\ngot  %s\nwant %s", what, got, c.want)
				}
			}
			up(t, dsn)
			if got := startError(t, fmt.Sprintf("listen: off\nsources: [{name: s, mysql: {dsn: %q}}]", dsn)+toLog); got != "started" {
				t.Error(got)
			}
		})
	}
}
