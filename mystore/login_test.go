package mystore_test

import (
	"errors"
	"net/url"
	"os"
	"testing"

	"github.com/outrider-dev/outrider/internal/sqldb/mylogin"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
)

func TestLoginRotation(t *testing.T) {
	ca, _, _ := testdb.MySQLCerts(t)
	onEach(t, func(t *testing.T, db *testDB) {
		caFile := testtls.NewAuthority(t).File
		u, err := url.Parse(db.dsn)
		if err != nil {
			t.Fatal(err)
		}
		u.RawQuery = "ssl-mode=VERIFY_CA&ssl-ca=" + url.QueryEscape(caFile)
		var dsn faults.Secret
		dsn.Set(u.String())
		pool, err := mylogin.OpenDB(u.String(), &dsn, false)
		if err != nil {
			t.Fatal(err)
		}
		defer pool.Close()
		pool.SetMaxIdleConns(0)
		if pool.Ping() == nil {
			t.Fatal("connected with the wrong CA")
		}
		if err := errors.Join(os.Remove(caFile), os.Symlink(ca, caFile), pool.Ping()); err != nil {
			t.Fatalf("with the new CA: %v", err)
		}
		u.User, u.Path = url.User("other"), "/other"
		dsn.Set(u.String())
		if err := pool.Ping(); err != nil {
			t.Errorf("the DSN of another database was not ignored: %v", err)
		}
	})
}
