package logstore

import (
	"context"
	"database/sql"
	"encoding/json"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/store"
)

// Commit implements store.Session.
func (ses *session) Commit(ctx context.Context, p store.CommitParams) error {
	l := ses.leases.Get(p.Lease)
	if l == nil {
		return store.ErrFenced
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return err
	}
	if l.writes.AlreadyCommitted(p) {
		return nil
	}
	return l.commit(ctx, p, p)
}

// commit writes p. repeatable is the call that the relay repeats after an ambiguous result; it is
// empty for a commit that the lease makes itself. The caller holds writing.
func (l *lease) commit(ctx context.Context, p, repeatable store.CommitParams) error {
	return l.commitWith(ctx, p, repeatable, nil)
}

// commitWith is commit that also runs a statement of the sequencer, unless that is nil.
func (l *lease) commitWith(ctx context.Context, p, repeatable store.CommitParams, order *myorder.Statement) error {
	l.mu.Lock()
	changes := newPlan(l)
	err := changes.build(p)
	var open []byte
	if err == nil {
		open, err = json.Marshal(changes.unsettled())
	}
	page := l.page
	l.mu.Unlock()
	if err != nil {
		return l.db.errorf("%w", err)
	}
	st := l.ses.st
	return st.deliveryLog.Commit(ctx, st.readConn, p, func(records []deliverylog.Record) error {
		return l.write(ctx, &storekit.Write{Params: repeatable, Apply: changes.apply}, func(t *tx) error {
			err := l.update(t, `, base = ?, page = {greatest}(page, ?), open = ?, expires_at = ?`,
				changes.done, page, string(open), t.after(l.ses.params.TTL))
			if err == nil && order != nil {
				err = t.in.Require(order.SQL, order.Args...)
			}
			if err != nil {
				return err
			}
			if err := changes.write(t); err != nil {
				return err
			}
			return l.putDeliveries(t, records)
		})
	})
}

// write makes the changes in the database, except those to the lease's row.
func (p *plan) write(t *tx) error {
	l := p.l
	for _, id := range slices.Sorted(maps.Keys(p.put)) {
		if err := l.putStateRow(t, id, p.put[id]); err != nil {
			return err
		}
	}
	for ids := range slices.Chunk(p.deleted, maxListSize) {
		if err := t.queue(`delete from {exceptions} where destination = ? and id in {list ?}`, l.Destination, idList(ids)); err != nil {
			return err
		}
	}
	if err := p.writeKeys(t); err != nil {
		return err
	}
	if p.isolated != nil {
		if err := p.isolated.putIsolated(t); err != nil {
			return err
		}
	}
	for _, j := range p.journal {
		if err := l.putJournal(t, j); err != nil {
			return err
		}
	}
	return nil
}

func (p *plan) writeKeys(t *tx) error {
	l := p.l
	for _, key := range p.deletedKeys {
		if err := l.deleteKey(t, key); err != nil {
			return err
		}
	}
	for key, at := range p.rejoined {
		if err := t.queue(`update {held_keys} set joined = ? where destination = ? and {key_is ?}`, at, l.Destination, key); err != nil {
			return err
		}
	}
	for _, k := range p.keys {
		if err := l.putKey(t, k); err != nil {
			return err
		}
	}
	for _, key := range p.resumed {
		if err := l.resumeKey(t, key); err != nil {
			return err
		}
	}
	return nil
}

// putIsolated records that a crash from now on counts against the claim's record. A crash between
// reading the claim and starting it does not count.
func (d *dueClaim) putIsolated(t *tx) error {
	for _, dr := range d.drains {
		err := t.queue(`update {exceptions} set alone = 1 where destination = ? and id = ? and state = 'PUBLISHING'`, d.l.Destination, dr.head().id)
		if err != nil {
			return err
		}
		if err := t.queue(`update {held_keys} set alone = 1 where destination = ? and {key_is ?} and in_hand = 1`, d.l.Destination, dr.key); err != nil {
			return err
		}
	}
	return nil
}

func (l *fence) putJournal(t *tx, j storekit.JournalRow) error {
	receipts, err := json.Marshal(j.Receipts)
	if err != nil {
		return err
	}
	return t.queue(`
		insert into {journal} (destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published, receipts, settled_at)
		values (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, {now})`,
		l.Destination, l.ID, mask(l.Lanes), l.Epoch, l.member.name, j.Kind, j.From, j.To, j.Records, j.Published, string(receipts))
}

// putStateRow keeps the last failure of an existing row, unless there is a new one.
func (l *fence) putStateRow(t *tx, id int64, s stateRow) error {
	due := t.after(s.DueIn)
	if !s.DueAt.IsZero() {
		due = instant{micros: s.DueAt.UnixMicro()}
	}
	var failed any
	if s.NewFailure {
		failed = t.after(0)
	}
	keepsError := `{new last_failed} is null`
	if cause.IsRelease(s.Class, s.Message) {
		keepsError = `message <> ''`
	}
	rec := s.Record
	return t.queue(`
		insert into {exceptions} (destination, id, {mysql position, } lane, event_key, event_id, event_type, state, due_at,
			attempts, starts, together, page, class, message, created_at, waited, last_failed)
		values (?1, ?2, {mysql ?3, } ?4, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
		{upsert destination, id} state = {new state}, due_at = {new due_at},
			attempts = {new attempts}, waited = {new waited}, page = {new page}, alone = 0,
			together = case when {new state} = 'WAITING' and {new last_failed} is null then {greatest}(together, {new together}) else 0 end,
			class = case when `+keepsError+` then class else {new class} end,
			message = case when `+keepsError+` then message else {new message} end,
			last_failed = case when `+keepsError+` then last_failed else {new last_failed} end`,
		l.Destination, id, s.pos, rec.Lane, rec.Key, rec.ID, rec.Type, s.State, due,
		s.Attempts, rec.Starts, s.batchSize, s.page, s.Class, s.Message, rec.CreatedAt.UnixMicro(), s.Waited.Microseconds(), failed)
}

// putKey stores a blocked key. It does not restore a head that an operator has skipped.
func (l *fence) putKey(t *tx, k *blockedKey) error {
	head, headPos := sql.NullInt64{Int64: k.head.id, Valid: k.hasHead()}, sql.NullInt64{Int64: k.head.pos, Valid: k.hasHead()}
	return t.queue(`
		insert into {held_keys} (destination, event_key, {mysql key_hash, head_position, since, }
			head, lane, at, in_hand, in_hand_to, again, starts, together, page)
		values (?1, ?2, {mysql unhex(sha2(?2, 256)), ?3, `+sqldb.MySQLNow+`, } ?4, ?, ?, ?, ?, ?, ?, ?, ?)
		{upsert destination, event_key}
			head = case when freed <> `+t.dialect.pick(`{new head}`, `{new head_position}`)+` then {new head} end,
			{mysql head_position = values(head_position), }
			at = {greatest}({new at}, freed), in_hand = {new in_hand}, in_hand_to = {new in_hand_to}, alone = 0,
			again = {new again}, starts = {new starts}, together = {new together}, page = {new page}, joined = 0`,
		l.Destination, k.key, headPos, head, k.lane, k.at, k.claimed, k.claimedTo, k.redeliverTo, k.starts, k.batchSize, k.page)
}

func (l *fence) putKeys(t *tx, keys []blockedKey) error {
	for i := range keys {
		if err := l.putKey(t, &keys[i]); err != nil {
			return err
		}
	}
	return nil
}

func (l *fence) deleteKey(t *tx, key string) error {
	return t.queue(`delete from {held_keys} where destination = ? and {key_is ?}`, l.Destination, key)
}

// resumeKey makes the delivery state rows due that have waited for the head of their key.
func (l *fence) resumeKey(t *tx, key string) error {
	return t.queue(`
		update {exceptions} {index outbox_stream_exceptions_key_idx} set due_at = ?
		where destination = ? and event_key = ? and due_at is null and state in ('WAITING', 'SCHEDULED')`, t.after(0), l.Destination, key)
}

// putDeliveries writes delivery records. On SQLite it uses one statement for each, because every
// distinct statement stays prepared.
func (l *lease) putDeliveries(t *tx, records []deliverylog.Record) error {
	by, size := deliverylog.Settler{Destination: l.Destination, Relay: l.ses.params.Relay, Now: sqldb.MySQLNow}, maxListSize
	var now []any
	if t.dialect.kind == outrider.SQLite {
		by.Now, size, now = `?`, 1, []any{t.now}
	}
	queue := func(query string, args ...any) (int64, error) { return 0, t.queue(query, append(args, now...)...) }
	for chunk := range slices.Chunk(records, size) {
		if err := l.ses.st.deliveryLog.Insert(by, chunk, queue); err != nil {
			return err
		}
	}
	return nil
}
