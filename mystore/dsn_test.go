package mystore_test

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
)

// Server defaults are shared with other tests, so DSN parameters stand in for them: both
// take effect before the connection settings.
func TestConnectionsOverrideServerDefaults(t *testing.T) {
	onEach(t, func(t *testing.T, db *testDB) {
		db.exec(t, "create table t (id int auto_increment primary key)")
		for _, setting := range []string{"autocommit=0", "completion_type=CHAIN", "sql_select_limit=0", "max_join_size=1", "sql_auto_is_null=1", "group_concat_max_len=4"} {
			t.Run(setting, func(t *testing.T) {
				db.exec(t, "delete from t")
				other := makeDB(t, testdb.WithParams(db.dsn, setting))
				other.open(t, mystore.Config{})
				other.SetMaxOpenConns(1)
				for _, statement := range []string{"begin", "commit", "insert into t values ()"} {
					other.exec(t, statement)
				}
				var n int
				if err := other.QueryRow("select count(*) from t where id is null").Scan(&n); err != nil || n != 0 {
					t.Errorf("%d rows with a null id, error %v", n, err)
				}
				if err := db.QueryRow("select count(*) from t").Scan(&n); err != nil || n != 1 {
					t.Errorf("%d rows committed, want 1; error %v", n, err)
				}
			})
		}
	})
}

func TestUnknownSessionVariableHasHint(t *testing.T) {
	_, err := mystore.Open(t.Context(), mystore.Config{DSN: testdb.WithParams(testdb.MySQL(t), "no_such_variable=1")})
	if !strings.Contains(outrider.Hint(err), "DSN") {
		t.Errorf("error %v, hint %q", err, outrider.Hint(err))
	}
}

func TestUnsupportedParametersAreRefusedBeforeConnecting(t *testing.T) {
	for _, c := range []struct{ params, hint string }{
		{"useSSL=false", "ssl-mode"},
		{"requireSSL=true", "ssl-mode"},
		{"ssl=true", "ssl-mode"},
		{"TLS=true", "ssl-mode"},
		{"sslaccept=strict", "ssl-mode"},
		{"trustCertificateKeyStoreUrl=file:a", "ssl-ca"},
		{"ssl-mode=maybe", "VERIFY_IDENTITY"},
		{"ssl-mode=", "VERIFY_IDENTITY"},
		{"ssl-mode=VERIFY_CA", "ssl-ca"},
		{"ssl-mode=REQUIRED&tls=false", "ssl-mode"},
		{"ssl-mode=REQUIRED&sslmode=disable", "ssl-mode"},
		{"ssl-mode=REQUIRED&allowFallbackToPlaintext=true", "ssl-mode"},
		{"ssl-mode=PREFERRED&ssl-server-name=a", "ssl-mode"},
		{"ssl-ca=missing.pem", "ssl-ca"},
		{"ssl-cert=client.pem", "ssl-key"},
		{"tls=true;timeout=1s", "&"},
		{"serverTimezone=Asia/Seoul", "zone"},
		{"connectTimeout=1000", "timeout="},
		{"password=a", "user:password@"},
		{"characterEncoding=UTF-8", "remove"},
		{"get-server-public-key=1", "remove"},
		{"strict=true", "remove"},
	} {
		_, err := mystore.ParseDSN("mysql://u@localhost/d?" + c.params)
		if !strings.Contains(outrider.Hint(err), c.hint) {
			t.Errorf("%s: error %v, hint %q; want a hint with %q", c.params, err, outrider.Hint(err), c.hint)
		}
	}
	c, err := mystore.ParseDSN("mysql://u@localhost/d?parseTime=true&time_zone=UTC&autoCommit=1&ssl-mode=DISABLED")
	if err != nil || !c.ParseTime || len(c.Params) != 2 || c.TLS != nil {
		t.Errorf("supported parameters: %+v, %v", c, err)
	}
}
