package retention

import (
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/errtext"
	streams "github.com/outrider-dev/outrider/internal/expiry"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// deleteRows deletes locked rows with their delivery state, which a new row with the same ID
// would otherwise inherit.
func (x *expiry) deleteRows(t *state.Tx, keys []mapping.SortKey) error {
	deleteEvents, deleteDone := `delete from `+x.Quoted, `delete from {done}`
	if x.Kind() == outrider.MySQL { // only this form takes a hint; a table scan would wait for uncommitted inserts
		deleteEvents, deleteDone = `delete `+x.Quoted+` from `+x.from, `delete {done} from {done} force index (primary)`
	}
	in, args := x.Keys.In(keys)
	n, err := t.Exec(deleteEvents+` where `+in, args...)
	if err != nil {
		return err
	}
	if err := x.checkAffected(n, len(keys)); err != nil {
		return err
	}
	if x.Delivered == mapping.ByNote {
		where, args := x.Done.Where(keys)
		if n, err = t.Exec(deleteDone+` where `+where, args...); err != nil {
			return err
		}
		if n != int64(len(keys)) { // an operator has just made a row pending
			return store.ErrSegmentChanged
		}
	}
	return x.Finisher.DeleteState(t, keys)
}

// eraseRows erases the payloads of locked rows, with their error messages and overrides.
func (x *expiry) eraseRows(t *state.Tx, keys []mapping.SortKey) error {
	in, args := x.Keys.In(keys)
	n, err := t.Exec(`update `+x.from+` set `+x.eraseAssignments()+` where `+in, args...)
	if t.DB.IsRowRejection(err) {
		return outrider.WithHint(fmt.Errorf("payload: column %s does not accept %s: %w", x.Payload, x.erasure.Value, err), mapping.ErasureHint)
	}
	if err != nil {
		return err
	}
	if err := x.checkAffected(n, len(keys)); err != nil {
		return err
	}
	// A trigger can restore the payload, or make an updated row pending.
	if err := t.Row([]any{&n}, `select count(*) from `+x.from+` where `+x.Narrow(in, `(`+x.erasure.Present+` or `+x.Where.Unfinished+`)`), args...); err != nil {
		return err
	}
	if n > 0 {
		return outrider.WithHint(fmt.Errorf("payload: erasing column %s left %d rows pending or not empty, and was rolled back", x.Payload, n),
			"check the table's triggers, "+mapping.ErasureHint)
	}
	states, err := x.States.Read(t, keys, ``)
	if err != nil {
		return err
	}
	if err := x.States.Update(t, slices.Sorted(maps.Keys(states)), `message = case when message = '' then message else ? end`, errtext.Erased); err != nil {
		return err
	}
	return x.Flags.Delete(t, keys)
}

// eraseAssignments returns the SET clause of an erasure.
func (x *expiry) eraseAssignments() string {
	set := x.Quote(x.Payload) + ` = ` + x.erasure.Value
	if col := x.Quote(x.ContentType); x.erasure.Labeled { // 255 characters fit every built-in table
		set += `, ` + col + ` = substr(concat(` + x.Literal(streams.ErasedPrefix) + `, ` + col + `), 1, 255)`
	}
	if col := x.Quote(x.Error); x.Error != "" { // an error can quote the payload
		set += `, ` + col + ` = case when concat(` + col + `, '') <> '' then ` + x.Literal(state.FitText(x.Columns[x.Error], errtext.Erased)) + ` else ` + col + ` end`
	}
	if x.Version != "" { // an application must not write back its copy of the row
		set += `, ` + x.Quote(x.Version) + ` = ` + state.Increment(x.Mapping, x.Version, `0`)
	}
	for _, name := range []string{x.PublishedAt, x.ClaimedAt, x.CreatedAt} {
		if name != "" && x.Columns[name].AutoUpdated { // ON UPDATE would restart the period
			set += `, ` + x.Quote(name) + ` = ` + x.Quote(name)
		}
	}
	return set
}

// checkAffected fails unless a statement affected exactly the locked rows. The primary key of a
// partitioned table does not make the ID unique.
func (x *expiry) checkAffected(affected int64, locked int) error {
	if affected == int64(locked) {
		return nil
	}
	return outrider.WithHint(fmt.Errorf("the statement affected %d rows instead of %d, and was rolled back", affected, locked),
		"check the table for triggers or rules that suppress changes, and column "+x.ID+" for duplicate values")
}
