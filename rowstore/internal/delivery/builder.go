package delivery

import (
	"context"
	"fmt"
	"maps"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/store"
)

// builder has what freshBuilder and dueBuilder share while they fill one claim.
type builder struct {
	l *lease
	p store.ClaimParams
	c *claim

	now      int64           // the database's time in microseconds, or 0 if it was not read
	states   *state.StateSet // the live delivery state of the lease's lanes
	unmapped *tablecheck.Unmapped
}

func (b *builder) readUnmapped(ctx context.Context) (err error) {
	b.unmapped, err = b.l.ses.svc.survey.Latest(ctx, b.p.OrderSkip)
	return err
}

func (b *builder) readStates(ctx context.Context) (err error) {
	l := b.l
	if b.states, err = l.live.Read(l.o.DB.With(ctx)); err == nil && l.live.Checksum != "" {
		l.states.Store(b.states)
	}
	return err
}

// unavailable reports whether the tracker or the delivery state rules out claiming a row as a
// pending one. The caller holds mu.
func (b *builder) unavailable(row mapping.SortKey) bool {
	if b.l.unavailable(row) {
		return true
	}
	x := b.states.Rows[row]
	return x != nil && x.State != state.Pending
}

// payloadLimit is the size of the largest payload that is read together with its row.
func (b *builder) payloadLimit() int {
	return min(max(b.p.MaxBytes/b.p.MaxRecords, 4<<10), mapping.AnySize)
}

// readRows is eventTable.read followed by check.
func (b *builder) readRows(ctx context.Context, keys, inPlace []mapping.SortKey, payloadLimit int) (map[mapping.SortKey]*state.Row, error) {
	found, err := b.l.table.read(ctx, keys, inPlace, payloadLimit)
	if err != nil {
		return nil, err
	}
	return found.rows, b.check(ctx, found)
}

// check evaluates the SQL expressions, refuses rows with an unmapped payload or a reused ID, and
// applies the flags of the others.
func (b *builder) check(ctx context.Context, found rowSet) error {
	ses, o := b.l.ses, b.l.o
	if err := o.Evaluate(o.DB.With(ctx), found.rows); err != nil {
		return err
	}
	if err := ses.payloads.Check(ctx, found.rows); err != nil {
		return err
	}
	read := func(f func(*state.Tx) error) error { return o.DB.Read(ctx, f) }
	write := func(f func(*state.Tx) error) error { return o.DB.Write(ctx, f) }
	if err := ses.svc.reuse.Check(found.rows, read, write); err != nil {
		return err
	}
	return o.Flags.Check(ctx, o.DB, found.rows, found.lastFlag)
}

// reviseRequeued gives new event IDs to those of some rows that have changed since their delivery,
// and replaces them in rows. It ignores the rows that the lease cannot claim, which can be out of date.
func (b *builder) reviseRequeued(ctx context.Context, keys, inPlace []mapping.SortKey, rows map[mapping.SortKey]*state.Row) error {
	l := b.l
	claimable := make([]*state.Row, 0, len(keys))
	l.mu.Lock()
	for _, key := range keys {
		if r := rows[key]; r != nil && l.Lanes.Has(r.Record.Lane) && !l.unavailable(key) {
			r.State = b.states.Rows[key]
			claimable = append(claimable, r)
		}
	}
	l.mu.Unlock()
	revised, err := l.ses.svc.requeues.Revise(ctx, &l.highest, claimable)
	if err != nil || len(revised) == 0 {
		return err
	}
	current, err := b.readRows(ctx, revised, inPlace, b.payloadLimit())
	if err != nil {
		return err
	}
	for _, key := range revised {
		delete(rows, key)
	}
	maps.Copy(rows, current)
	return nil
}

// readLargePayloads reads the payloads that were omitted from the claim's rows.
func (b *builder) readLargePayloads(ctx context.Context) error {
	l, c := b.l, b.c
	var keys []mapping.SortKey
	index := map[mapping.SortKey]int{}
	for i := range c.rows {
		if r := &c.rows[i]; r.Large && r.Unreadable == nil {
			keys, index[r.Key] = append(keys, r.Key), i
		}
	}
	deleted := setOf(keys)
	err := l.table.readPayloads(ctx, keys, func(key mapping.SortKey, payload []byte, unreadable error) {
		if payload == nil && unreadable == nil {
			unreadable = l.o.Records.NullPayloadError()
		}
		if i, ok := index[key]; ok {
			if c.Records[i].Payload = payload; unreadable != nil {
				c.rows[i].Unreadable = unreadable
			}
			delete(deleted, key)
		}
	})
	if err != nil {
		return fmt.Errorf("read payloads: %w", err)
	}
	if len(deleted) > 0 && !l.o.MarksClaims() { // otherwise marking finds that they were deleted
		l.mu.Lock()
		defer l.mu.Unlock()
		l.dropRows(c, deleted)
	}
	return nil
}
