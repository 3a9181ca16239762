package tasks

import (
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// rateRow names a row of {rates}.
type rateRow struct{ source, name string }

// rateTimes is the content of a locked row.
type rateTimes struct {
	next, now int64     // the row's time and the database's
	readAt    time.Time // now, by the clock of this process
}

// rateLock is an attempt to lock a row of {rates} without waiting. The types of a claim share it, so each
// sees what the earlier ones have reserved.
type rateLock struct {
	rateRow
	rateTimes // set once check has succeeded
	locked    bool

	attempt *result[rateTimes]
	exists  *result[int] // nil unless the attempt has failed
}

// rateLockOf returns the transaction's lock for a row. It sends no query.
func rateLockOf(t *claimTx, source, name string) *rateLock {
	row := rateRow{source, name}
	return sharedIn(t, row, func() *rateLock {
		l := &rateLock{rateRow: row}
		t.rateLocks = append(t.rateLocks, l)
		return l
	})
}

// queue sends the attempt with the next round trip, unless it was made before.
func (l *rateLock) queue(t *claimTx) {
	if l.attempt != nil {
		return
	}
	l.attempt = lookup[rateTimes]{
		query:      `select next_at, ` + t.Now() + ` from {rates} where source = ? and name = ? limit ?` + t.SkipLocked(),
		args:       []any{l.source, l.name},
		locksLimit: true,
		scan: func(row mapping.RowScanner) (rateTimes, error) {
			times := rateTimes{readAt: time.Now()}
			err := row.Scan(&times.next, &times.now)
			return times, err
		},
	}.queue(t, 1)
}

// check waits for the attempt. It returns errContended unless the row is locked; see also missingRates.
func (l *rateLock) check(t *claimTx) error {
	if err := l.attempt.wait(t); err != nil || l.locked {
		return err
	}
	if len(l.attempt.rows) > 0 {
		l.rateTimes, l.locked = l.attempt.rows[0], true
		return nil
	}
	if l.exists == nil {
		l.exists = lookup[int]{query: `select 1 from {rates} where source = ? and name = ? limit ?`, args: []any{l.source, l.name}, scan: scanValue[int]}.queue(t, 1)
	}
	if err := l.exists.wait(t); err != nil {
		return err
	}
	return errContended
}

// checkWithin is check, and lowers a time that is further ahead than a claim can write. A slower rate or another clock has left it.
func (l *rateLock) checkWithin(t *claimTx, ahead int64) error {
	if err := l.check(t); err != nil || l.next <= l.now+ahead {
		return err
	}
	l.next = l.now + ahead
	return state.SetRates(t.Tx, l.source, map[string]int64{l.name: l.next})
}

// advance changes the time of the locked row. writeRates stores it.
func (l *rateLock) advance(t *claimTx, next int64) {
	l.next = next
	rateWrites(t).of(l.source)[l.name] = next
}

// certify makes a claim that has only locked the row conflict with such a claim on another node of a cluster.
func (l *rateLock) certify(t *claimTx) {
	if l.locked && t.DB.Server.MultiPrimary() {
		rateWrites(t).of(l.source)[l.name] = l.next ^ 1 // a row that does not change is not replicated
	}
}

// pendingRates has the new times of rows of {rates}, by source and name.
type pendingRates map[string]map[string]int64

func rateWrites(t *claimTx) pendingRates {
	return *sharedIn(t, "times of rates", func() *pendingRates { return &pendingRates{} })
}

func (p pendingRates) of(source string) map[string]int64 {
	if p[source] == nil {
		p[source] = map[string]int64{}
	}
	return p[source]
}

// writeRates stores what all types have reserved, with one statement for each kind of limit.
func writeRates(t *claimTx) error {
	pending := rateWrites(t)
	for _, source := range slices.Sorted(maps.Keys(pending)) {
		if err := state.SetRates(t.Tx, source, pending[source]); err != nil {
			return err
		}
	}
	return nil
}

// missingRatesError reports that some rows of {rates} do not exist. They are created outside the claim's
// transaction, because other workers would have to wait for an uncommitted insert.
type missingRatesError struct{ rows []rateRow }

func (missingRatesError) Error() string { return "the row for a limit does not exist" }

func (e missingRatesError) create(t *state.Tx) error {
	for _, row := range e.rows {
		if err := state.LockRate(t, row.source, row.name); err != nil {
			return err
		}
	}
	return nil
}

// missingRates returns a missingRatesError if a type was left out only because a row does not exist.
func missingRates(t *claimTx) error {
	var missing missingRatesError
	for _, l := range t.rateLocks {
		if l.exists != nil && len(l.exists.rows) == 0 {
			missing.rows = append(missing.rows, l.rateRow)
		}
	}
	if len(missing.rows) == 0 {
		return nil
	}
	return missing
}
