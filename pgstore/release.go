package pgstore

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// Release implements store.Session.
func (ses *session) Release(ctx context.Context, sl store.Lease, keep store.LaneSet) (_ store.Lease, err error) {
	defer ses.db.explain(&err)
	l := ses.leases.Get(sl)
	if l == nil {
		return store.Lease{}, store.ErrFenced
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return sl, err
	}
	give := l.Lanes &^ keep
	rest := l.Lanes & keep
	if give == 0 {
		return l.Lease, nil
	}
	l.beginMove(&storekit.Write{Apply: l.locked(func() {
		l.Lanes = rest
		l.keys.keep(rest)
		l.rows.keep(rest)
	})})
	err = ses.db.inTx(ctx, func(tx pgx.Tx) error {
		if err := lockDestination(ctx, tx, l.Destination); err != nil {
			return err
		}
		tag, err := tx.Exec(ctx, `
			update outbox_leases set writes = writes + 1
			where lease = $1 and epoch = $2 and owner_lock is not null and writes = $3`, l.ID, l.Epoch, l.writes.Count())
		if err != nil {
			return err
		}
		if tag.RowsAffected() == 0 {
			return store.ErrFenced
		}
		id := l.ID
		if rest != 0 {
			if id, err = split(ctx, tx, l.ID, give); err != nil {
				return err
			}
		}
		return release(ctx, tx, id, l.Destination, give)
	})
	l.finishMove(err)
	if err != nil {
		return sl, fmt.Errorf("pgstore: release lanes of lease %d: %w", l.ID, err)
	}
	if rest == 0 {
		ses.leases.Drop(sl)
		return store.Lease{}, nil
	}
	return l.Lease, nil
}

// release frees a lease, and returns its claimed events without counting a crash.
func release(ctx context.Context, tx pgx.Tx, id int64, destination string, lanes store.LaneSet) error {
	if err := requeue(ctx, tx, id, true); err != nil {
		return err
	}
	if _, err := tx.Exec(ctx, `
		update outbox_exceptions set state = 'WAITING', due_at = least(due_at, clock_timestamp()), alone = false
		where destination = $1 and (($2::bigint >> lane::int) & 1) = 1 and state = 'PUBLISHING'`,
		destination, mask(lanes)); err != nil {
		return err
	}
	_, err := tx.Exec(ctx, `
		update outbox_held_keys set in_hand = 0, alone = false
		where destination = $1 and (($2::bigint >> lane::int) & 1) = 1 and in_hand > 0`,
		destination, mask(lanes))
	return err
}

// requeueCrashed frees the lease of a disconnected owner. It precedes a split, so that the owner is
// fenced for all lanes. No crash is counted if the server has restarted since the owner connected,
// because that disconnects live relays too.
func requeueCrashed(ctx context.Context, tx pgx.Tx, id int64) error {
	var destination string
	var lanes int64
	var restarted bool
	err := tx.QueryRow(ctx, `
		select destination, lanes, exists (
			select from outbox_relays r where r.lock = l.owner_lock and r.server is distinct from (`+serverSQL+`))
		from outbox_leases l where lease = $1`, id).Scan(&destination, &lanes, &restarted)
	if err != nil {
		return err
	}
	if restarted {
		return release(ctx, tx, id, destination, store.LaneSet(lanes))
	}
	if err := requeue(ctx, tx, id, false); err != nil {
		return err
	}
	return requeueDue(ctx, tx, destination, lanes)
}

// requeue removes the owner of a lease, and marks its open pages to be read again. clean is false after a crash.
func requeue(ctx context.Context, tx pgx.Tx, id int64, clean bool) error {
	var doc []byte
	if err := tx.QueryRow(ctx, `select open from outbox_leases where lease = $1`, id).Scan(&doc); err != nil {
		return err
	}
	var h unsettled
	if err := json.Unmarshal(doc, &h); err != nil {
		return fmt.Errorf("lease %d: decode unsettled claims: %w", id, err)
	}
	doc, err := json.Marshal(storekit.Requeue(h, clean))
	if err != nil {
		return err
	}
	_, err = tx.Exec(ctx, `
		update outbox_leases set owner = null, owner_lock = null, expires_at = null, epoch = epoch + 1, open = $2
		where lease = $1`, id, doc)
	return err
}

// requeueDue makes the events of a crashed owner's Due claims due again, in crash-recovery batches.
func requeueDue(ctx context.Context, tx pgx.Tx, destination string, lanes int64) error {
	var n int
	err := tx.QueryRow(ctx, `
		select (select count(*) from outbox_exceptions
		        where destination = $1 and (($2::bigint >> lane::int) & 1) = 1 and state = 'PUBLISHING') +
		       (select coalesce(sum(in_hand), 0) from outbox_held_keys
		        where destination = $1 and (($2::bigint >> lane::int) & 1) = 1)`,
		destination, lanes).Scan(&n)
	if err != nil || n == 0 {
		return err
	}
	_, err = tx.Exec(ctx, `
		update outbox_exceptions set state = 'WAITING', due_at = least(due_at, clock_timestamp()),
			starts = starts + alone::int, together = $3, alone = false
		where destination = $1 and (($2::bigint >> lane::int) & 1) = 1 and state = 'PUBLISHING'`,
		destination, lanes, storekit.RecoveryBatchSize(n))
	if err != nil {
		return err
	}
	_, err = tx.Exec(ctx, `
		update outbox_held_keys set suspects = in_hand, in_hand = 0,
			starts = starts + alone::int, together = $3, alone = false
		where destination = $1 and (($2::bigint >> lane::int) & 1) = 1 and in_hand > 0`,
		destination, lanes, storekit.RecoveryBatchSize(n))
	return err
}
