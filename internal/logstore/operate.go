package logstore

import (
	"context"
	"database/sql"
	"errors"
	"strconv"

	"github.com/outrider-dev/outrider/store"
)

// aim is an exception that an operator means.
type aim struct {
	destination, key, state string
	id                      int64
	head                    bool // it holds its key back
}

// Retry implements store.Operator.
func (s *Store) Retry(ctx context.Context, target store.Target) (int, error) {
	return s.act(ctx, "retry", target, redrive)
}

func redrive(t *tx, a aim) error {
	if a.state == "WAITING" {
		_, err := t.exec(`update outbox_exceptions set due_at = ? where destination = ? and id = ?`, t.now, a.destination, a.id)
		return err
	}
	// One whose key has gone on comes at the place where it is sent now.
	_, err := t.exec(`
			update outbox_exceptions set state = 'WAITING', due_at = ?, attempts = 0, starts = 0, together = 0, waited = 0,
				page = case when ? then page else 0 end
			where destination = ? and id = ?`, t.now, a.head, a.destination, a.id)
	return err
}

// Skip implements store.Operator. Whoever holds the lease takes note that the
// key is free. due_at records the time of the discard for retention.
func (s *Store) Skip(ctx context.Context, target store.Target) (int, error) {
	return s.act(ctx, "skip", target, discard)
}

func discard(t *tx, a aim) error {
	_, err := t.exec(`update outbox_exceptions set state = 'DISCARDED', due_at = ? where destination = ? and id = ?`, t.now, a.destination, a.id)
	if err != nil || !a.head {
		return err
	}
	_, err = t.exec(`update outbox_held_keys set head = null, at = max(at, ?1), freed = ?1 where destination = ?2 and event_key = ?3`,
		a.id, a.destination, a.key)
	return err
}

// act does something to each exception meant that has failed or waits.
func (s *Store) act(ctx context.Context, what string, target store.Target, f func(*tx, aim) error) (int, error) {
	if err := target.Check(); err != nil {
		return 0, s.errorf("%s: %w", what, err)
	}
	n := 0
	err := s.write(ctx, func(t *tx) error {
		aims, err := aims(t, target)
		if err != nil {
			return err
		}
		n = len(aims)
		return changeEach(t, aims, f)
	})
	if err != nil {
		return 0, s.errorf("%s: %w", what, err)
	}
	return n, nil
}

// changeEach calls change for each aim, after checking whether it blocks its key.
func changeEach(t *tx, aims []aim, change func(*tx, aim) error) error {
	for _, a := range aims {
		var head int64
		err := t.row([]any{&head}, `select coalesce(head, 0) from outbox_held_keys where destination = ? and event_key = ?`, a.destination, a.key)
		if err != nil && !errors.Is(err, sql.ErrNoRows) {
			return err
		}
		a.head = a.key != "" && head == a.id
		if err := change(t, a); err != nil {
			return err
		}
	}
	return nil
}

// aims finds the exceptions that a target means: of an id those that have
// failed or wait, of a key the heads that have failed, of rows those that have
// failed.
func aims(t *tx, target store.Target) ([]aim, error) {
	const of = `select x.destination, x.event_key, x.state, x.id from `
	query, args := of+`(select distinct destination from outbox_leases where ?2 = '' or destination = ?2) l
		cross join outbox_held_keys h on h.destination = l.destination and h.event_key = ?1
		cross join outbox_exceptions x on x.destination = h.destination and x.id = h.head
		where x.state = 'FAILED'`, []any{target.Key, target.Destination}
	switch {
	case target.ID != "":
		var column string
		column, args[0] = byID(target.ID)
		query = of + `(select distinct destination from outbox_leases where ?2 = '' or destination = ?2) l
			cross join outbox_exceptions x on x.destination = l.destination and x.` + column + ` = ?1
			where x.state in ('FAILED', 'WAITING')`
	case target.Rows != nil:
		query = of + `(select distinct destination from outbox_leases where ?2 = '' or destination = ?2) l
			cross join json_each(?1) j cross join outbox_exceptions x on x.destination = l.destination and x.id = j.value
			where x.state = 'FAILED'`
		args[0] = numbers(target.RowIDs())
	}
	return readAims(t, query, args...)
}

func readAims(t *tx, query string, args ...any) ([]aim, error) {
	var out []aim
	err := t.rows(func(r *sql.Rows) error {
		var a aim
		err := r.Scan(&a.destination, &a.key, &a.state, &a.id)
		out = append(out, a)
		return err
	}, query, args...)
	return out, err
}

// numbers are a list for json_each.
func numbers(ids []int64) string {
	b := []byte{'['}
	for i, id := range ids {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(b, id, 10)
	}
	return string(append(b, ']'))
}
