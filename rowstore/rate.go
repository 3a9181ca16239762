package rowstore

import (
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// ahead is how long before its turn a task is taken: its worker is there for it then, so that
// no turn is missed, and nobody holds tasks for long that others could do.
const ahead = time.Second

// turn is a place under some rates: when it is, as this process has the time, and how long
// until then.
type turn struct {
	at     time.Time
	after  time.Duration
	micros int64 // the same by the database's clock
}

// turn is when the next task may begin.
func (q *Tasks) turn(t *tx, rates []store.Rate) (turn, error) {
	next := turn{at: time.Now()}
	for _, r := range rates {
		var free, now int64
		err := t.row([]any{&free, &now}, `select coalesce(max(next_at), 0), `+q.now+` from {rates} where source = ? and name = ?`, q.source, r.Name)
		if err != nil {
			return next, err
		}
		// Beyond that it was written under another rate, or by another clock.
		free = min(free, now+storekit.CeilMicros(ahead+r.Every))
		if at := max(free, now); at > next.micros {
			after := time.Duration(at-now) * time.Microsecond
			next = turn{at: time.Now().Add(after), after: after, micros: at}
		}
	}
	return next, nil
}

// reserve is the same, and keeps the place: the next one is as much later as each rate says.
// Nobody else has a word until the transaction ends. Where the turn is too far off, it is not
// kept.
func (q *Tasks) reserve(t *tx, rates []store.Rate) (turn, error) {
	for _, r := range rates {
		_, err := t.exec(`insert into {rates} (source, name, next_at) values (?, ?, 0)`+t.upsert(`source, name`, `source`), q.source, r.Name)
		if err != nil {
			return turn{}, err
		}
	}
	next, err := q.turn(t, rates)
	if err != nil || next.after > ahead {
		return next, err
	}
	for _, r := range rates {
		if _, err := t.exec(`update {rates} set next_at = ? where source = ? and name = ?`, next.micros+storekit.CeilMicros(r.Every), q.source, r.Name); err != nil {
			return next, err
		}
	}
	return next, nil
}
