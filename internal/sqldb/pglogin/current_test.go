package pglogin

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/secret"
)

func TestCurrentConfigHasTheCurrentPassword(t *testing.T) {
	t.Parallel()
	dsn := testdb.Postgres(t)
	var rotated atomic.Bool
	c, err := pgx.ParseConfig(dsn)
	if err != nil {
		t.Fatal(err)
	}
	db := New(dsn, secret.Func(func(context.Context) (string, error) {
		if rotated.Load() {
			return testdb.WithParams(dsn, "password=new"), nil
		}
		return dsn, nil
	})).OpenDB(*c)
	defer db.Close()
	conn, err := db.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	rotated.Store(true)
	if err := conn.Raw(func(raw any) error {
		current, err := CurrentConfig(t.Context(), raw.(*stdlib.Conn).Conn())
		if err == nil && current.Password != "new" {
			err = fmt.Errorf("the password is %q", current.Password)
		}
		return err
	}); err != nil {
		t.Error(err)
	}
}
