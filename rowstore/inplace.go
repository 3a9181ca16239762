package rowstore

import (
	"database/sql"
	"slices"
	"strings"
)

// A unique index can prevent a failed row from becoming pending while a later row of its key is
// pending, and that row waits for the failed one. Such a row is retried in place: it has the
// claimed status in its table, is WAITING with classUpdateRejected in {exceptions}, and is claimed
// again from there.

// strandedRows is isolatedRows with the rows that wait for a retry in place.
const strandedRows = `select row_id from {exceptions} where source = ? and live = 1 and state in ('` + failed + `', '` + waiting + `')
	and class in ('` + classClaimRejected + `', '` + classUpdateRejected + `', '` + classCompletionRejected + `')`

// inPlace reports whether x describes a row that waits for a retry in place. x may be nil.
func (x *exception) inPlace() bool {
	return x != nil && x.state == waiting && x.class == classUpdateRejected
}

func inPlaceAmong(rows []*row) (ids []place) {
	for _, r := range rows {
		if r.x.inPlace() {
			ids = append(ids, r.at)
		}
	}
	return ids
}

// claimable is the condition that a row is pending, or is one of inPlace and has the claimed status.
func (e *events) claimable(inPlace []place) (where string, args []any) {
	if len(inPlace) == 0 || !e.marks() {
		return e.pending, nil
	}
	in, args := e.in(inPlace)
	except := strings.TrimPrefix(e.pending, e.open)
	return `(` + e.open + ` or ` + e.hand + ` and ` + in + `)` + except, args
}

// retryInPlace schedules those of some rejected rows that block their key, and returns them.
func (e *events) retryInPlace(t *tx, rejected []place) ([]place, error) {
	if len(rejected) == 0 || !e.marks() {
		return nil, nil
	}
	ids, err := e.lockForRetryInPlace(t, rejected)
	if err != nil {
		return nil, err
	}
	var c change
	e.status(&c, e.Status.Publishing)
	e.resetAttempts(&c)
	if err := e.update(t, ids, c, e.unfinished(), nil); err != nil {
		return nil, err
	}
	ids = t.rejected.others(ids)
	return ids, e.eachOf(t, ids, `update {exceptions} set state = ?, class = ?, attempts = 0, waited = 0, starts = 0, together = 0, due_at = `+t.now,
		waiting, classUpdateRejected)
}

// lockForRetryInPlace returns those of some rows that can be retried in place. Only a relay
// claims such rows, so there are none unless a relay has held a lease of the table.
func (e *events) lockForRetryInPlace(t *tx, ids []place) ([]place, error) {
	var leased int
	if err := t.row([]any{&leased}, `select count(*) from {leases} where source = ? and writes > 0`, e.source); err != nil || leased == 0 {
		return nil, err
	}
	in, args := e.rowIDs(ids)
	ids, err := readPlaces(t, `select row_id from {exceptions} where source = ? and holds = 1 and state in (?, ?) and class <> ? and `+in+` order by row_id`+t.lock,
		append([]any{e.source, failed, waiting, classClaimRejected}, args...)...)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	return e.notOvertaking(t, ids)
}

// notOvertaking returns the rows that follow no queued row of their key. A WAITING row is sent
// before all queued rows, but in order with other rows that have failed or wait.
func (e *events) notOvertaking(t *tx, ids []place) (out []place, err error) {
	unqueued, err := readPlaces(t, `select row_id from {exceptions} where source = ? and live = 1 and state <> ? order by row_id`, e.source, pending)
	if err != nil {
		return nil, err
	}
	var now int64
	if err := t.row([]any{&now}, `select `+t.now); err != nil {
		return nil, err
	}
	in, args := e.in(ids)
	to, queued := scanner{events: e}.reader(), map[string]bool{}
	err = t.rows(func(rows *sql.Rows) error {
		var r row
		err := to.scan(rows, &r)
		if _, found := slices.BinarySearch(unqueued, r.at); !found && r.rec.AvailableAt.UnixMicro() <= now {
			queued[r.rec.Key] = true
		} else if !queued[r.rec.Key] && slices.Contains(ids, r.at) {
			out = append(out, r.at)
		}
		return err
	}, `select `+e.bare+` from `+e.table+` where `+e.pending+` or `+e.hand+` or `+in+` order by `+e.inOrder()+` limit ?`, append(args, walkLimit)...)
	return out, err
}
