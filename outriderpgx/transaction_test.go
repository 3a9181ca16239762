package outriderpgx_test

import (
	"errors"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/outriderpgx"
)

func TestCheckTransaction(t *testing.T) {
	t.Parallel()
	want := func(want error, conns ...outriderpgx.Conn) {
		for _, c := range conns {
			if err := outrider.CheckTransaction(outriderpgx.Tx(c)); !errors.Is(err, want) {
				t.Errorf("%T: got %v, want %v", c, err, want)
			}
		}
	}
	pool := open(t, testdb.Postgres(t), modes[0])
	conn, err := pool.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Release()
	want(outrider.ErrNoTransaction, pool, conn, conn.Conn())
	tx, err := conn.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want(nil, tx, conn, conn.Conn())
}
