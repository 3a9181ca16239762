package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestInterruptedCommitIsAmbiguous(t *testing.T) {
	t.Parallel()
	cfg, err := pgx.ParseConfig(testdb.Postgres(t))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cfg.OnNotice = func(*pgconn.PgConn, *pgconn.Notice) { cancel() }
	pool := sql.OpenDB(stdlib.GetConnector(*cfg))
	defer pool.Close()
	err = New(pool, outrider.Postgres, Options{}).Write(ctx, func(t *Tx) error {
		return t.Control(`create table t (n int);
			create function slow() returns trigger language plpgsql as $$ begin raise warning 'committing'; perform pg_sleep(60); return null; end $$;
			create constraint trigger slow after insert on t initially deferred for each row execute function slow();
			insert into t values (1)`)
	})
	if !errors.Is(err, storekit.ErrAmbiguous) {
		t.Errorf("error = %v, want an ambiguous commit", err)
	}
}
