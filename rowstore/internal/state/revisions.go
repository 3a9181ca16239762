package state

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

const (
	// MaxRevisions is the number of consecutive changed deliveries after which a row is FAILED.
	// Otherwise a handler that updates its own row would be called without end.
	MaxRevisions = 5
	// ClassRowChanged is the error class of such a row.
	ClassRowChanged = "row_changed"

	// originalIDHeader carries the event ID of a row that is sent again with changed content.
	originalIDHeader = "original_id"
)

// Revisions detects rows that the application changes during their delivery, so that the new
// content is sent too.
type Revisions struct {
	m       *mapping.Mapping
	rows    *EventRows
	flags   *Flags
	log     *slog.Logger
	resends atomic.Int64
}

// ChangedRow is a row whose content changed after it was read for delivery.
type ChangedRow struct {
	Sent    *Row
	Current *mapping.Row
}

// Exhausted reports whether the row is FAILED instead of being sent again.
func (c ChangedRow) Exhausted() bool {
	return c.Sent.LastRevision() && c.Current.StoredID == c.Sent.StoredID
}

// LastRevision reports whether one more change makes the row FAILED.
func (r *Row) LastRevision() bool { return (r.Revision-r.Confirmed+1)%MaxRevisions == 0 }

// revise gives a changed row an ID of its own, because a consumer would drop the new content as a
// duplicate. An ID that is not a UUID is kept: consumers can depend on its format.
func (r *Row) revise(revision int) {
	r.Revision = revision
	rec := &r.Record
	if _, isUUID := rowid.ParseUUID(rec.ID); !isUUID || revision == 0 {
		return
	}
	headers := map[string]string{originalIDHeader: rec.ID}
	maps.Copy(headers, rec.Headers)
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", rec.ID, revision))
	sum[6], sum[8] = sum[6]&0x0f|0x80, sum[8]&0x3f|0x80 // version 8
	r.Size += len(originalIDHeader) + len(rec.ID)
	r.originalID = rec.ID
	rec.ID, rec.Headers = rowid.FormatUUID(sum[:16]), headers
}

// OriginalID returns the row's event ID without its revision.
func (r *Row) OriginalID() string { return cmp.Or(r.originalID, r.Record.ID) }

// Advance starts the next revision of rows that have changed since their last delivery. It omits a
// row whose revision another relay has advanced since it was read. It removes the rows' overrides,
// which would replace the new content with an edit of the old.
func (v *Revisions) Advance(t *Tx, rows []*Row) error {
	flags := v.flags.flags
	stored, err := flags.Read(t, KeysOf(rows), t.ForUpdate())
	if err != nil {
		return err
	}
	var next []*flagRecord
	var overridden []mapping.SortKey
	for _, r := range rows {
		flag := stored[r.Key]
		if flag == nil || flag.eventID != r.StoredID {
			flag = &flagRecord{key: r.Key, reason: flagChanged, eventID: r.StoredID}
		}
		if flag.revision != r.Revision {
			continue
		}
		if flag.reason == flagOverridden {
			flag.reason = flagChanged
			overridden = append(overridden, r.Key)
		}
		flag.revision++
		next = append(next, flag)
	}
	for chunk := range slices.Chunk(overridden, store.MaxRows) {
		if err := v.flags.Delete(t, chunk); err != nil {
			return err
		}
	}
	return flags.put(t, next, columnReason, columnEventID, columnRevision, columnConfirmed)
}

// CompleteUnchanged calls complete for the rows that satisfy a condition and still hold what was
// sent. It returns those that hold something else. Unless there are any, PostgreSQL and MySQL need
// no statement in addition to those of complete.
func (v *Revisions) CompleteUnchanged(t *Tx, rows []*Row, where string, args []any, complete func(rows []*Row, where string, args []any) error) ([]ChangedRow, error) {
	if !v.m.Fingerprint.Tracked {
		return nil, complete(rows, where, args)
	}
	if t.Kind() != outrider.SQLite && v.m.Delivered != mapping.ByNote {
		all := true
		for chunk := range slices.Chunk(rows, mapping.MaxBatch) {
			same, list := v.unchanged(chunk)
			matched, err := t.Expect(len(chunk), func() error { return complete(chunk, where+` and `+same, slices.Concat(args, list)) })
			if err != nil {
				return nil, err
			}
			all = all && matched
		}
		if all {
			return nil, nil
		}
	}
	unchanged, changed, err := v.compare(t, rows, where, args)
	if err != nil {
		return nil, err
	}
	return changed, complete(unchanged, where, args)
}

// unchanged returns the condition that one of some rows has the fingerprint that was read.
func (v *Revisions) unchanged(rows []*Row) (string, []any) {
	fingerprints := make([]int64, len(rows))
	for i, r := range rows {
		fingerprints[i] = r.Fingerprint
	}
	return v.m.Fingerprint.In(fingerprints)
}

// compare locks the rows that satisfy a condition, and compares them with what was read. Rows that
// do not satisfy it count as unchanged.
func (v *Revisions) compare(t *Tx, rows []*Row, where string, args []any) (unchanged []*Row, changed []ChangedRow, err error) {
	current, err := v.m.Fingerprint.Read(t, v.m.Keys.IDs(KeysOf(rows)), where, args, eventLock(v.m))
	for _, r := range rows {
		if now := current[r.Record.Row]; now != nil && now.Fingerprint != r.Fingerprint {
			changed = append(changed, ChangedRow{r, now})
		} else {
			unchanged = append(unchanged, r)
		}
	}
	return unchanged, changed, err
}

// IgnoringUpdate runs update, which changes some locked rows, and reads their fingerprints again.
// A trigger can change them, and the relay's own write must not count as a change.
func (v *Revisions) IgnoringUpdate(t *Tx, rows []*Row, update func() error) error {
	if t.Batched() {
		if err := update(); err != nil {
			return err
		}
		return v.assertUnchanged(t, rows)
	}
	if affected, err := v.m.Fingerprint.UpdateCanChange(t); err != nil {
		return err
	} else if !affected {
		return update()
	}
	unchanged, _, err := v.compare(t, rows, `1 = 1`, nil)
	if err == nil {
		err = update()
	}
	if err != nil {
		return err
	}
	_, changed, err := v.compare(t, unchanged, `1 = 1`, nil)
	for _, c := range changed {
		c.Sent.Fingerprint = c.Current.Fingerprint
	}
	return err
}

// assertUnchanged makes a batch fail unless rows have the fingerprints that were read.
func (v *Revisions) assertUnchanged(t *Tx, rows []*Row) error {
	if !v.m.Fingerprint.Tracked {
		return nil
	}
	in, ids := v.m.Keys.In(KeysOf(rows))
	same, list := v.unchanged(rows)
	_, err := t.Holds(`(select count(*) from `+v.m.ByID+` where `+t.Narrow(in, same)+`) = ?`, slices.Concat(ids, list, []any{len(rows)})...)
	return err
}

// Count counts a change in the flag of each row, unless the row has a new event ID.
func (v *Revisions) Count(t *Tx, changed []ChangedRow) error {
	flags := v.flags.flags
	counted := slices.DeleteFunc(slices.Clone(changed), func(c ChangedRow) bool { return c.Current.StoredID != c.Sent.StoredID })
	for chunk := range slices.Chunk(counted, 500) {
		var counts []*flagRecord
		ids := map[mapping.SortKey]string{}
		for _, c := range chunk {
			ids[c.Current.Key] = c.Current.StoredID
			counts = append(counts, &flagRecord{key: c.Current.Key, reason: flagChanged, eventID: c.Current.StoredID, revision: c.Sent.Revision + 1})
		}
		// A flag with an earlier event ID would not apply to the row, so the change would not be counted.
		stale, err := flags.Read(t, slices.Collect(maps.Keys(ids)), t.ForUpdate())
		if err != nil {
			return err
		}
		maps.DeleteFunc(stale, func(key mapping.SortKey, x *flagRecord) bool {
			return x.eventID == ids[key] || x.reason == flagOverridden
		})
		if err := flags.Delete(t, slices.Collect(maps.Keys(stale))); err != nil {
			return err
		}
		if err := flags.put(t, counts, columnRevision); err != nil {
			return err
		}
	}
	return nil
}

// confirm restarts the count of consecutive changes for delivered rows that have not changed.
func (v *Revisions) confirm(t *Tx, rows []*Row, changed []ChangedRow) error {
	var keys []mapping.SortKey
	for _, r := range rows {
		if r.Revision > r.Confirmed && !slices.ContainsFunc(changed, func(c ChangedRow) bool { return c.Sent == r }) {
			keys = append(keys, r.Key)
		}
	}
	return v.flags.flags.Update(t, keys, columnConfirmed+` = `+columnRevision)
}

// FailedNow is a DeliveryState.LastFailure that the writer replaces with the database's time.
const FailedNow = 1

// FailExhausted marks the changed rows that are not sent again as FAILED, and returns the delivery
// state that the caller must write for them.
func (v *Revisions) FailExhausted(t *Tx, lease int64, changed []ChangedRow) (states []*DeliveryState, err error) {
	var failed []Undelivered
	for _, c := range changed {
		if !c.Exhausted() {
			continue
		}
		x := NewState(&c.Sent.Row)
		x.State, x.LastFailure, x.Attempts, x.Class = Failed, FailedNow, x.Attempts+1, ClassRowChanged
		x.Message = fmt.Sprintf("the row changed during %d deliveries; a consumer must not update the mapped columns of its event", MaxRevisions)
		x.SetBlocking(v.m.Spec, false)
		failed = append(failed, Undelivered{c.Current, &store.Outcome{State: store.Failed, Attempts: x.Attempts, Class: x.Class, Message: x.Message}})
		states = append(states, x)
	}
	return states, v.rows.MarkUndelivered(t, lease, failed)
}

// Resends counts the calls of Report with changed rows, which polling cannot see in the table.
func (v *Revisions) Resends() int64 { return v.resends.Load() }

// Report logs changed rows after their transaction has committed.
func (v *Revisions) Report(changed []ChangedRow) {
	if len(changed) == 0 {
		return
	}
	v.resends.Add(1)
	var exhausted, renamed, same []mapping.SortKey
	for _, c := range changed {
		switch _, isUUID := rowid.ParseUUID(c.Sent.Record.ID); {
		case c.Exhausted():
			exhausted = append(exhausted, c.Sent.Key)
		case isUUID || c.Current.StoredID != c.Sent.StoredID:
			renamed = append(renamed, c.Sent.Key)
		default:
			same = append(same, c.Sent.Key)
		}
	}
	table, describe := v.m.Name, v.m.Keys.Describe
	if len(exhausted) > 0 {
		v.log.Error("event marked FAILED because its row changes during every delivery; retry or skip it", "table", table, "rows", describe(exhausted))
	}
	if len(renamed) > 0 {
		v.log.Warn("row changed during delivery; it is sent again with a new event ID", "table", table, "rows", describe(renamed))
	}
	if len(same) > 0 {
		v.log.Error("row changed during delivery; it is sent again with the same event ID, so a consumer that drops duplicates misses the change",
			"table", table, "rows", describe(same), "hint", "map a UUID column as event_id, or change the event ID together with the row")
	}
}
