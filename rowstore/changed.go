package rowstore

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

const (
	// maxRevisions is the number of consecutive changed deliveries after which a row is FAILED.
	// Otherwise a handler that updates its own row would be called without end.
	maxRevisions    = 5
	classRowChanged = "row_changed"
)

// originalIDHeader carries the event ID of a row that is sent again with changed content.
const originalIDHeader = "original_id"

// changedRow is a row whose content changed after it was read for delivery.
type changedRow struct {
	sent, current *row
}

// completeUnchanged completes the rows that satisfy a condition and still hold what was sent. It
// returns those that hold something else. Unless there are any, PostgreSQL and MySQL need no
// statement in addition to those of complete.
func (e *events) completeUnchanged(t *tx, rows []*row, where string, args []any, complete func(rows []*row, where string, args []any) error) ([]changedRow, error) {
	if !e.fingerprint.tracked {
		return nil, complete(rows, where, args)
	}
	if e.kind != outrider.SQLite && e.Delivered != byNote {
		before := t.found
		for chunk := range slices.Chunk(rows, most) {
			same, fingerprints := e.sameContent(chunk)
			if err := complete(chunk, where+` and `+same, slices.Concat(args, fingerprints)); err != nil {
				return nil, err
			}
		}
		if t.found-before == int64(len(rows)) {
			return nil, nil
		}
	}
	unchanged, changed, err := e.compareContent(t, rows, where, args)
	if err != nil {
		return nil, err
	}
	return changed, complete(unchanged, where, args)
}

// compareContent locks the rows that satisfy a condition, and compares them with what was read.
// Rows that do not satisfy it count as unchanged.
func (e *events) compareContent(t *tx, rows []*row, where string, args []any) (unchanged []*row, changed []changedRow, err error) {
	lock := t.lock
	if e.Delivered == byNote { // the table can be read-only
		lock = ``
	}
	current, err := scanner{events: e}.readFingerprints(t, e.idsOfRows(rows), where, args, lock)
	for _, r := range rows {
		if now := current[r.rec.Row]; now != nil && now.fingerprint != r.fingerprint {
			changed = append(changed, changedRow{r, now})
		} else {
			unchanged = append(unchanged, r)
		}
	}
	return unchanged, changed, err
}

// claimKeepingContent runs claim, which updates some locked rows, and reads their fingerprints
// again. A trigger can change them, and the relay's own write must not count as a change.
func (e *events) claimKeepingContent(t *tx, rows []*row, claim func() error) error {
	if !e.fingerprint.tracked {
		return claim()
	}
	unchanged, _, err := e.compareContent(t, rows, `1 = 1`, nil)
	if err == nil {
		err = claim()
	}
	if err != nil {
		return err
	}
	_, changed, err := e.compareContent(t, unchanged, `1 = 1`, nil)
	for _, c := range changed {
		c.sent.fingerprint = c.current.fingerprint
	}
	return err
}

// putRevisions counts a change in the flag of each row, unless the row has a new event ID.
func (e *events) putRevisions(t *tx, changed []changedRow) error {
	for _, c := range changed {
		if c.current.storedID != c.sent.storedID {
			continue
		}
		// A flag with an earlier event ID would not apply to the row, so the change would not be counted.
		_, err := t.exec(`delete from {exceptions} where source = ? and row_id = ? and event_key <> ? and state <> ?`,
			e.flagSource(), []byte(c.current.at), []byte(c.current.storedID), flagOverridden)
		if err != nil {
			return err
		}
		_, err = t.exec(`insert into {exceptions} (source, row_id, event_key, state, lane, live, holds, attempts) values (?, ?, ?, ?, 0, 0, 0, ?)`+
			t.upsert(`source, row_id`, `attempts`), e.flagSource(), []byte(c.current.at), []byte(c.current.storedID), flagChanged, c.sent.revision+1)
		if err != nil {
			return err
		}
	}
	return nil
}

// confirmRevisions restarts the count of consecutive changes for delivered rows that have not changed.
func (e *events) confirmRevisions(t *tx, rows []*row, changed []changedRow) error {
	var ids []place
	for _, r := range rows {
		if r.revision > r.confirmed && !slices.ContainsFunc(changed, func(c changedRow) bool { return c.sent == r }) {
			ids = append(ids, r.at)
		}
	}
	for chunk := range slices.Chunk(ids, most) {
		in, args := e.rowIDs(chunk)
		if _, err := t.exec(`update {exceptions} set starts = attempts where source = ? and `+in, append([]any{e.flagSource()}, args...)...); err != nil {
			return err
		}
	}
	return nil
}

// lastRevision reports whether one more change makes the row FAILED.
func (r *row) lastRevision() bool { return (r.revision-r.confirmed+1)%maxRevisions == 0 }

// exhausted reports whether the row is FAILED instead of being sent again.
func (c changedRow) exhausted() bool {
	return c.sent.lastRevision() && c.current.storedID == c.sent.storedID
}

// failExhausted marks the changed rows that are not sent again as FAILED, and returns their exceptions.
func (e *events) failExhausted(t *tx, lease int64, changed []changedRow) (xs []*exception, err error) {
	for _, c := range changed {
		if !c.exhausted() {
			continue
		}
		x := c.sent.newException()
		x.state, x.last, x.attempts, x.class = failed, 1, x.attempts+1, classRowChanged
		x.message = fmt.Sprintf("the row changed during %d deliveries; a consumer must not update the mapped columns of its event", maxRevisions)
		x.stands(e, false)
		if err := e.fail(t, lease, c.current, &store.Outcome{State: store.Failed, Attempts: x.attempts, Class: x.class, Message: x.message}); err != nil {
			return nil, err
		}
		xs = append(xs, x)
	}
	return xs, nil
}

// revise gives a changed row an ID of its own, because a consumer would drop the new content as a
// duplicate. An ID that is not a UUID is kept: consumers can depend on its format.
func (r *row) revise(revision int) {
	r.revision = revision
	if _, isUUID := uuidBytes(r.rec.ID); !isUUID || revision == 0 {
		return
	}
	headers := map[string]string{originalIDHeader: r.rec.ID}
	maps.Copy(headers, r.rec.Headers)
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", r.rec.ID, revision))
	sum[6], sum[8] = sum[6]&0x0f|0x80, sum[8]&0x3f|0x80 // version 8
	r.size += len(originalIDHeader) + len(r.rec.ID)
	r.rec.ID, r.rec.Headers = uuidText(sum[:16]), headers
}

// reportChanged logs rows that will be sent again, and wakes the relays of this Store.
func (s *Store) reportChanged(changed []changedRow) {
	if len(changed) == 0 {
		return
	}
	s.resends.Add(1)
	var exhausted, renamed, same []place
	for _, c := range changed {
		switch _, isUUID := uuidBytes(c.sent.rec.ID); {
		case c.exhausted():
			exhausted = append(exhausted, c.sent.at)
		case isUUID || c.current.storedID != c.sent.storedID:
			renamed = append(renamed, c.sent.at)
		default:
			same = append(same, c.sent.at)
		}
	}
	if len(exhausted) > 0 {
		s.cfg.Logger.Error("event marked FAILED because its row changes during every delivery; retry or skip it", "table", s.events.Name, "rows", s.events.rowList(exhausted))
	}
	if len(renamed) > 0 {
		s.cfg.Logger.Warn("row changed during delivery; it is sent again with a new event ID", "table", s.events.Name, "rows", s.events.rowList(renamed))
	}
	if len(same) > 0 {
		s.cfg.Logger.Error("row changed during delivery; it is sent again with the same event ID, so a consumer that drops duplicates misses the change",
			"table", s.events.Name, "rows", s.events.rowList(same), "hint", "map a UUID column as event_id, or change the event ID together with the row")
	}
}
