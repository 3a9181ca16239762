package myorder_test

import (
	"context"
	"database/sql"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
)

func TestFrozenSequencerLosesItsLock(t *testing.T) {
	eachServer(t, func(t *testing.T, o *outbox) {
		o.drain()
		hole := o.hole() // recording a gap takes a transaction
		locked := make(chan error, 2)
		freeze := func(ctx context.Context, conn *sql.Conn, statements []string, args [][]any) error {
			_, err := conn.ExecContext(ctx, "begin; "+statements[0], args[0]...)
			locked <- err
			<-ctx.Done()
			return ctx.Err()
		}
		frozen := myorder.New(sqldb.New(o.db.Pool, outrider.MySQL, sqldb.Options{Pipeline: freeze}), myorder.Config{})
		t.Cleanup(frozen.Close)
		go func() {
			_, err := frozen.Advance(t.Context())
			locked <- err
		}()
		o.must(<-locked)
		for range 12 { // each attempt waits for the lock timeout
			if _, err := o.seq.Advance(t.Context()); err == nil {
				break
			}
		}
		o.wantNext(hole + 1)
	})
}
