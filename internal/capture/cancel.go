package capture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// cancelTimeout is how long the server has to end a canceled statement, including its rollback.
var cancelTimeout = ctxtime.Limit(10 * time.Second)

// cancelInterval separates the requests to cancel. A request between two statements has no effect.
const cancelInterval = 100 * time.Millisecond

// serverSession identifies a session, so that another connection can cancel its statement. The server is
// part of that, because a proxy can send the other connection to a server with the same session IDs.
type serverSession struct {
	id     int64
	server string
}

func (db DB) serverSQL() string {
	return db.choose(`extract(epoch from pg_catalog.pg_postmaster_start_time())::text`, `concat(@@hostname, ':', @@port)`)
}

// cancelable calls work, which uses session, and cancels its statements on the server when ctx ends.
// A driver only closes its connection, and the server would then keep the statement's locks until it
// has finished. session must be one connection or transaction.
func (db DB) cancelable(ctx context.Context, session Querier, work func(context.Context) error) error {
	var target serverSession
	err := session.QueryRowContext(ctx, `select `+db.choose(`pg_catalog.pg_backend_pid(), `, `connection_id(), `)+db.serverSQL()).Scan(&target.id, &target.server)
	if err != nil {
		return err
	}
	// The session stays connected until the server has responded, so no other client can have its ID.
	working, disconnect := context.WithCancel(context.WithoutCancel(ctx))
	defer disconnect()
	canceled := make(chan error, 1)
	stop := context.AfterFunc(ctx, func() {
		defer disconnect()
		canceled <- db.cancelUntilDone(working, target)
	})
	err = work(working)
	if stop() {
		return err
	}
	disconnect()
	if failure := <-canceled; failure != nil {
		return errors.Join(ctx.Err(), fmt.Errorf("session %d can still hold locks, because its statement could not be canceled: %w", target.id, failure))
	}
	if err != nil {
		return fmt.Errorf("the statement was canceled on the server: %w", ctx.Err())
	}
	return nil
}

// cancelUntilDone cancels the statements of a session until working ends.
func (db DB) cancelUntilDone(working context.Context, target serverSession) error {
	ctx, cancel := context.WithTimeout(working, cancelTimeout)
	defer cancel()
	err := db.cancelStatement(ctx, target)
	for err == nil && ctxtime.Sleep(ctx, cancelInterval) {
		err = db.cancelStatement(ctx, target)
	}
	if working.Err() != nil {
		return nil // the work has ended, and that has interrupted the last request
	}
	return errors.Join(err, ctx.Err())
}

func (db DB) cancelStatement(ctx context.Context, target serverSession) error {
	tx, err := db.BeginTx(ctx, nil) // a proxy keeps a transaction on one server
	if err != nil {
		return err
	}
	defer tx.Rollback()
	var server string
	if err := tx.QueryRowContext(ctx, `select `+db.serverSQL()).Scan(&server); err != nil || server != target.server {
		return err
	}
	return execAll(ctx, tx, fmt.Sprintf(db.choose(`select pg_catalog.pg_cancel_backend(%d)`, `kill query %d`), target.id))
}
