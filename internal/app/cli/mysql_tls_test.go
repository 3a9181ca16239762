package cli

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
)

// The account requires a client certificate, so any connection that ignores the block fails.
func TestMySQLTLSBlockAppliesToEveryConnection(t *testing.T) {
	t.Parallel()
	ca, cert, key := testdb.MySQLCerts(t)
	dsn := testdb.MySQL(t)
	db, err := mystore.OpenDB(dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	exec := func(statement string) {
		if _, err := db.Exec(statement); err != nil {
			t.Fatal(err)
		}
	}
	name := testdb.DatabaseName(t, dsn)
	user := "tls" + name[len(name)-12:]
	exec("create user " + user + " identified by 'pw' require x509")
	defer exec("drop user " + user)
	exec("grant all on " + name + ".* to " + user)
	exec("create table legacy (id bigint auto_increment primary key, payload text, sent_at timestamp null)")
	u, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "outrider.yaml")
	configure := func(params, block string) {
		text := fmt.Sprintf("destinations: [{name: d, log: {}}]\nsources: [{name: s, mysql: {dsn: 'mysql://%s:pw@127.0.0.1:%s/%s%s', tls: {cert_file: %q, key_file: %q, ca_file: %q%s}}}]",
			user, u.Port(), name, params, cert, key, ca, block)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	configure("", ", server_name: localhost")
	for _, command := range []string{"config validate", "migrate up", "migrate up --set tasks", "migrate status", "status", "status --tasks", "adopt --table legacy"} {
		mustRun(t, append(strings.Fields(command), "-c", file)...)
	}
	configure("?timeout=1m", ", insecure_skip_verify: true")
	mustRun(t, "status", "-c", file)

	configure("?tls=true", "")
	if out := call(t, nil, "status", "-c", file); !strings.Contains(out, "tls.server_name") {
		t.Errorf("a certificate for another name:\n%s", out)
	}
	configure("?tls=false", "")
	if out := call(t, nil, "config", "validate", "-c", file); !strings.Contains(out, "tls=false") {
		t.Errorf("a DSN that contradicts the block:\n%s", out)
	}
}
