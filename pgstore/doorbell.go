package pgstore

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
)

// doorbellSilence is the time without events after which the relay stops polling, as a multiple of BusyPoll.
const doorbellSilence = 250

var errDoorbellPooled = errors.New("the doorbell (LISTEN/NOTIFY wake-up) does not work through a transaction pooler")

// doorbell is a poller that can also wait for LISTEN/NOTIFY.
type doorbell struct{ *poller }

// watch polls while events arrive, and otherwise waits for a notification.
func (d doorbell) watch(ctx context.Context) error {
	for ctx.Err() == nil {
		if d.pacer.Silence() < doorbellSilence*d.db.cfg.BusyPoll {
			if d.wait(ctx) == nil {
				d.step(ctx)
			}
			continue
		}
		switch err := d.sleepUntilRung(ctx); {
		case errors.Is(err, errDoorbellPooled):
			d.db.cfg.Logger.Warn(err.Error()+"; polling instead", "hint", hintOwnSession)
			return d.run(ctx)
		case err != nil && ctx.Err() == nil:
			d.db.cfg.Logger.Warn("doorbell (LISTEN/NOTIFY wake-up) failed; polling instead", "error", err)
			d.observe(1) // postpones the next attempt
		}
	}
	return ctx.Err()
}

// sleepUntilRung sets the flag that makes writers notify, and waits for a notification. It
// first polls until the running transactions have ended, because they may have missed the flag.
func (d doorbell) sleepUntilRung(ctx context.Context) error {
	conn, err := d.db.dedicated(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(context.WithoutCancel(ctx))
	if pglogin.Pooled(conn.PgConn()) {
		return errDoorbellPooled
	}
	if _, err := conn.Exec(ctx, `listen outrider_events`); err != nil {
		return err
	}
	var own string
	if err := conn.QueryRow(ctx, `select `+doorbellPayload).Scan(&own); err != nil {
		return err
	}
	for ctx.Err() == nil {
		var snap string
		if _, err := conn.Exec(ctx, `select setval('outbox_doorbell', 2)`); err != nil {
			return err
		}
		if err := conn.QueryRow(ctx, `select pg_current_snapshot()::text`).Scan(&snap); err != nil {
			return err
		}
		open, err := parseSnapshot(snap)
		if err != nil {
			return err
		}
		for {
			// This precedes the poll, which therefore sees every transaction below xmin.
			var xmin uint64
			if err := conn.QueryRow(ctx, `select pg_snapshot_xmin(pg_current_snapshot())`).Scan(&xmin); err != nil {
				return err
			}
			if d.poll(ctx) {
				return d.lowerFlag(ctx, conn, true)
			}
			if xmin >= open.xmax {
				break
			}
			if err := d.wait(ctx); err != nil {
				return err
			}
		}
		wctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		err = waitForRing(wctx, conn, own)
		cancel()
		if err == nil {
			d.observe(1)
			d.notify()
			return d.lowerFlag(ctx, conn, false)
		}
		if conn.IsClosed() {
			return err
		}
	}
	return ctx.Err()
}

// doorbellPayload identifies the outbox, because all schemas of a database share the channel.
const doorbellPayload = `(select 'schema ' || nspname from pg_class c join pg_namespace n on n.oid = relnamespace where c.oid = 'outbox_events'::regclass)`

// waitForRing ignores the notifications of other outboxes. Relays and older triggers name no schema.
func waitForRing(ctx context.Context, conn *pgx.Conn, own string) error {
	for {
		n, err := conn.WaitForNotification(ctx)
		if err != nil || n.Payload == own || !strings.HasPrefix(n.Payload, "schema ") {
			return err
		}
	}
}

// lowerFlag stops writers from notifying. With ring, it wakes the other relays, because
// the transaction that caused this call may roll back without notifying them.
func (d doorbell) lowerFlag(ctx context.Context, conn *pgx.Conn, ring bool) error {
	_, err := conn.Exec(ctx, `
		select setval('outbox_doorbell', 1),
			case when $1 and pg_notification_queue_usage() < 0.5 then pg_notify('outrider_events', 'relay') end`, ring)
	return err
}
