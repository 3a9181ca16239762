package myorder

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

const (
	rebaseBatch = 5000
	// rebaseHeadroom is for the rows that the application inserts until the counter has been raised.
	rebaseHeadroom = 1 << 20
)

// A Rebased is the result of Rebase.
type Rebased struct {
	// Moved is the number of rows that get a new ID, and so are delivered to every destination.
	Moved int64
	// Changed reports that the order was halted or had strays, and has been repaired.
	Changed bool
}

// Rebase resumes a halted order and makes strays deliverable. It raises the auto-increment counter
// above every ID that has been used, and moves the rows with reused IDs there, in their order. All
// positions stay valid, so no lease changes. dry only counts the rows.
//
// No relay may run, but the application can keep inserting. Rebase needs the ALTER and UPDATE
// privileges on outbox_events. If it fails, the order stays halted, and Rebase can be called again.
func Rebase(ctx context.Context, db *sqldb.DB, dry bool) (r Rebased, err error) {
	conn, err := db.Pool.Conn(ctx)
	if err != nil {
		return r, db.Explain(err)
	}
	defer sqldb.DiscardConn(conn) // its lock_wait_timeout changes
	r, err = rebase(db.On(ctx, conn), dry)
	return r, db.Explain(err)
}

func rebase(t *sqldb.Tx, dry bool) (r Rebased, err error) {
	v, err := Load(t)
	if err != nil {
		return r, err
	}
	reason, err := v.reuse(t)
	if err != nil {
		return r, err
	}
	ids, err := v.misplaced(t, reason != "", MaxID)
	if r.Moved = int64(len(ids)); err != nil || dry {
		return r, err
	}
	if reason == "" && len(ids) == 0 {
		_, err := t.Exec(`delete from outbox_stream_strays`) // their rows have been deleted
		return r, err
	}
	if reason == "" {
		reason = "a rebase has not finished"
	}
	if err := halt(t, v.epoch, reason, v.High); err != nil {
		return r, err
	}
	if v, err = Load(t); err != nil {
		return r, err
	}
	offset, err := makeRoom(t, max(v.High, v.haltedID))
	if err != nil {
		return r, err
	}
	if ids, err = v.misplaced(t, true, offset); err != nil {
		return r, err
	}
	// From the top, so that the rows are in their order at every commit.
	for end := len(ids); end > 0; end -= rebaseBatch {
		if _, err := t.Exec(`update outbox_events set id = id + ? where id in (`+list(ids[max(0, end-rebaseBatch):end])+`)`, offset); err != nil {
			return r, err
		}
	}
	if _, err := t.Exec(`delete from outbox_stream_strays`); err != nil {
		return r, err
	}
	_, err = t.Exec(`update outbox_stream set halted = '', halted_id = 0, epoch = ?, version = version + 1, token = ? where singleton = 1`,
		rand.Int64(), rand.Int64())
	return Rebased{Moved: int64(len(ids)), Changed: err == nil}, err
}

// misplaced returns the IDs of the strays in ascending order, and optionally those of the pending
// rows up to an ID. Pending rows have to stay behind the strays, and their IDs may be reused too.
func (v View) misplaced(q sqldb.Querier, pending bool, upTo int64) ([]int64, error) {
	ids, err := queryIDs(q, `select s.id from outbox_stream_strays s join outbox_events e on e.id = s.id`)
	for after := int64(0); err == nil && after < v.High; {
		var strays []int64
		strays, after, err = v.findStrays(q, after, maxSweepRows)
		ids = append(ids, strays...)
	}
	for after := int64(0); err == nil && pending; {
		var batch []int64
		batch, err = v.PendingIDs(q, after+1, upTo, "asc", maxSweepRows)
		if pending = len(batch) > 0; pending {
			ids, after = append(ids, batch...), batch[len(batch)-1]
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), err
}

// makeRoom raises the counter, and returns an offset such that the IDs above it, up to twice the
// offset, are unused and below the counter. ALTER TABLE waits for the open transactions on the table.
func makeRoom(t *sqldb.Tx, used int64) (offset int64, err error) {
	next, err := nextID(t)
	if err != nil {
		return 0, err
	}
	var highest int64
	if err := t.Row([]any{&highest}, `select coalesce(max(id), 0) from outbox_events`); err != nil {
		return 0, err
	}
	offset = max(used, next, highest) + rebaseHeadroom
	if 2*offset >= MaxID {
		return 0, fmt.Errorf("outbox_events has no free row IDs below %d", int64(MaxID))
	}
	if err := t.Control(`set session lock_wait_timeout = 5`); err != nil {
		return 0, err
	}
	if _, err := t.Exec(fmt.Sprintf(`alter table outbox_events auto_increment = %d`, 2*offset+1)); sqldb.IsLockTimeout(err) {
		return 0, outrider.WithHint(err, "a transaction is using outbox_events; end it and run the command again")
	} else if err != nil {
		return 0, err
	}
	intruders, err := selectIDs(t, fmt.Sprintf("id > %d and id <= %d", offset, 2*offset), "limit 1")
	if len(intruders) > 0 {
		return 0, outrider.WithHint(errors.New("the application inserted too many events during the rebase"), "run the command again")
	}
	return offset, err
}
