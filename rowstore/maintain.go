package rowstore

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Maintain implements store.Maintainer: it forgets what was said of rows that somebody
// has removed, or ended otherwise, so that no key waits for them; and gives back what a
// publisher that is none of ours has left in hand.
func (s *Store) Maintain(ctx context.Context) error {
	s.maintaining.Lock()
	defer s.maintaining.Unlock()
	// Rows hidden by row security must not be mistaken for deleted rows.
	if err := s.checkRowSecurity(ctx); err != nil {
		return fmt.Errorf("rowstore: maintain: %w", err)
	}
	if err := s.forgetEnded(ctx); err != nil {
		return fmt.Errorf("rowstore: remove the delivery state of deleted rows: %w", err)
	}
	if err := s.freeStuck(ctx); err != nil {
		return fmt.Errorf("rowstore: release stuck rows: %w", err)
	}
	if err := s.surveyTable(ctx); err != nil {
		return err
	}
	if err := s.reportReuse(ctx); err != nil {
		return fmt.Errorf("rowstore: check for reused row IDs: %w", err)
	}
	if err := s.forgetNotes(ctx); err != nil {
		return fmt.Errorf("rowstore: remove the delivery records of deleted rows: %w", err)
	}
	if err := s.recheckIsolated(ctx, maintainStep); err != nil {
		return fmt.Errorf("rowstore: recheck isolated rows: %w", err)
	}
	if err := s.sweepOverrides(ctx); err != nil {
		return fmt.Errorf("rowstore: remove the overrides of deleted rows: %w", err)
	}
	return s.TrimDeliveryRecords(ctx)
}

// maintainStep is how many rows one transaction of maintenance is about.
const maintainStep = 1000

func (s *Store) forgetEnded(ctx context.Context) error {
	e := s.events
	for after, n := place(""), maintainStep; n == maintainStep; {
		var ids []place
		err := s.aside.rows(ctx, func(r *sql.Rows) error {
			var at []byte
			err := r.Scan(&at)
			ids = append(ids, place(at))
			return err
		}, `select row_id from {exceptions} where source = ? and row_id > ? order by row_id limit ?`, e.source, []byte(after), maintainStep)
		if err != nil || len(ids) == 0 {
			return err
		}
		n, after = len(ids), ids[len(ids)-1]
		err = s.aside.write(ctx, func(t *tx) error {
			xs := map[place]said{}
			in, args := e.rowIDs(ids)
			err := t.rows(func(r *sql.Rows) error {
				var at, key []byte
				var x exception
				err := r.Scan(&at, &x.state, &x.due, &x.class, &key)
				xs[place(at)] = said{x.state, x.due, x.isolated(), string(key)}
				return err
			}, `select row_id, state, due_at, class, event_key from {exceptions} where source = ? and `+in+t.skip, slices.Concat([]any{e.source}, args)...)
			if err != nil || len(xs) == 0 {
				return err
			}
			ended, moved, err := e.ended(t, xs)
			if err != nil {
				return err
			}
			for id, due := range moved {
				if err := e.eachOf(t, []place{id}, `update {exceptions} set due_at = ?`, due); err != nil {
					return err
				}
			}
			return e.eachOf(t, ended, `delete from {exceptions}`)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// said is what is known of a row beside its table.
type said struct {
	state    string
	due      int64 // microseconds since 1970
	isolated bool
	key      string
}

// ended are those of some rows that are gone, or done, or of which somebody has changed the
// status by hand: what was said of them holds no more. moved are those whose next try somebody
// has given another time.
func (e *events) ended(t *tx, xs map[place]said) (out []place, moved map[place]int64, err error) {
	ids := slices.Sorted(maps.Keys(xs))
	open := map[place]bool{}
	moved = map[place]int64{}
	next := `null`
	if e.NextAttempt != "" {
		next = e.micros(e.columns[e.NextAttempt])
	}
	in, args := e.in(ids)
	err = t.rows(func(r *sql.Rows) error {
		p := e.placeDest()
		var state string
		var due sql.NullInt64
		err := r.Scan(append(p.dest(), &state, &due)...)
		id := p.place()
		x := xs[id]
		open[id] = e.agree(x.state, state) || x.isolated && (state == pending || state == publishing || state == "HELD")
		if away := due.Int64 - x.due; e.NextAttempt != "" && x.state == waiting && max(away, -away) > roundedBy {
			moved[id] = due.Int64 // NULL: at once
		}
		return err
	}, `select `+e.places()+`, `+e.state+`, `+next+` from `+e.byID+` where `+in, args...)
	if err == nil && e.fingerprint.tracked {
		var rows []row
		rows, err = e.keysOf(t, ids)
		for i := range rows { // a row with another key has reused the ID, or the application has replaced its message
			r := &rows[i]
			if x := xs[r.at]; (x.state == failed || x.state == waiting) && !x.isolated && x.key != "" && x.key != r.rec.Key {
				open[r.at] = false
			}
		}
	}
	for _, id := range ids {
		if !open[id] {
			out = append(out, id)
		}
	}
	return out, moved, err
}

// roundedBy is how far, in microseconds, a time in the table may be from the one that was
// written there: columns of whole seconds round.
const roundedBy = 1_500_000

// agree reports whether what is said of a row goes with its status.
func (e *events) agree(said, status string) bool {
	switch {
	case said == discarded && !e.hasDiscardedStatus(): // only the exception records the discard
		return status == published
	case status == store.Published.String():
		return false
	case said == failed && e.says(e.failedWord()):
		return status == "FAILED"
	case said == failed, said == waiting:
		return status == "PENDING" || status == "PUBLISHING"
	}
	return true
}

// ours returns the rows that relays, including crashed ones, have claimed or isolated.
func (s *Store) ours(t *tx) (map[place]bool, error) {
	out := map[place]bool{}
	// In this order: what takes long goes from the one to the other.
	err := t.rows(func(r *sql.Rows) error {
		var doc []byte
		if err := r.Scan(&doc); err != nil {
			return err
		}
		ids, err := unpack(doc)
		for _, id := range ids {
			out[id] = true
		}
		return err
	}, `select c.row_ids from {leases} l join {claims} c on c.lease = l.lease where l.source = ?`, s.events.source)
	if err != nil {
		return nil, err
	}
	slow, err := readPlaces(t, `select row_id from {exceptions} where source = ? and live = 1 and state = '`+publishing+`'`, s.events.source)
	if err != nil {
		return nil, err
	}
	isolated, err := readPlaces(t, strandedRows, s.events.source)
	for _, id := range slices.Concat(slow, isolated) {
		out[id] = true
	}
	return out, err
}

// seldom is how far looks for rows that are stuck are apart at most.
const seldom = time.Minute

// freeStuck makes rows pending again whose publisher has not been heard of. Ours are told
// apart: their lease's next owner knows what to do with them. Without an index on the status all
// rows that were ever published are read for that: it is done the less often the longer it takes.
func (s *Store) freeStuck(ctx context.Context) error {
	e := s.events
	if e.ClaimedAt == "" || time.Since(s.freed) < min(calmer*s.freeing, seldom) {
		return nil
	}
	began := time.Now()
	defer func() { s.freed, s.freeing = time.Now(), time.Since(began) }() // where it had to wait for others, too
	stuck := e.hand + ` and ` + e.compareTime(e.ClaimedAt, `<`, `?`)
	args := []any{-e.StuckAfter.Microseconds()}
	for n := maintainStep; n >= maintainStep; {
		err := s.writeIsolating(ctx, s.aside, func(t *tx) error {
			ours, err := s.ours(t)
			if err != nil {
				return err
			}
			var ids []place
			err = t.rows(func(r *sql.Rows) error {
				p := e.placeDest()
				err := r.Scan(p.dest()...)
				ids = append(ids, p.place())
				return err
			}, `select `+e.places()+` from `+e.table+` where `+stuck+` limit `+fmt.Sprint(maintainStep+len(ours))+t.skip, args...)
			if err == nil && len(ids) > 0 { // again, now that nobody else writes to these rows
				ours, err = s.ours(t)
			}
			ids = slices.DeleteFunc(ids, func(id place) bool { return ours[id] })
			if n = len(ids); err != nil || n == 0 {
				return err
			}
			var c change
			e.status(&c, e.Status.Pending)
			e.letGo(&c)
			return e.update(t, ids, c, e.hand, nil)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
