package retention

import (
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	streams "github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/rowstore/internal/erasure"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// expiry decides which rows have expired. Listing, deletion and erasure all use it.
type expiry struct {
	*state.Outbox
	periods store.Periods
	from    string // the table, with a hint for the index on its ID
	keep    keepRules
	erasure *erasure.Method // nil if rows are deleted
}

// agedRow is a row that is older than the shortest period.
type agedRow struct {
	key      mapping.SortKey
	state    store.State // Unchanged if the row is still needed
	expired  bool
	keptBy   string // the reason of the keepRule without which the row would have expired
	revision string // changes if the row is replaced or completed again
}

// earliestTime is the start of 1971 in microseconds. An earlier time in an adopted table is a
// placeholder such as 0, or a number in another unit than the mapped one.
const earliestTime = `31536000000000`

// finishedAt returns the time from which a row's period counts, in microseconds, or NULL.
func (x *expiry) finishedAt() string {
	var times []string
	if x.Delivered == mapping.ByNote {
		times = append(times, `(select d.done_at `+x.Where.DoneEntry()+` and d.done_at > `+mapping.ExcludedAt+`)`)
	}
	for _, name := range []string{x.PublishedAt, x.ClaimedAt, x.CreatedAt} {
		if name == "" {
			continue
		}
		at := x.Times.WaitMicros(name)
		if !x.Builtin {
			at = `case when ` + at + ` >= ` + earliestTime + ` then ` + at + ` end`
		}
		times = append(times, at)
	}
	return `coalesce(` + strings.Join(times, `, `) + `, null)`
}

func (x *expiry) shortestPeriod() time.Duration {
	if shortest := min(x.periods.Published, x.periods.Discarded); shortest > 0 {
		return shortest
	}
	return max(x.periods.Published, x.periods.Discarded)
}

// cutoff returns the latest time for which the shortest period has passed.
func (x *expiry) cutoff() string {
	return `(` + x.Now() + ` - ` + strconv.FormatInt(x.shortestPeriod().Microseconds(), 10) + `)`
}

// revision returns the best available indicator that a row was updated.
func (x *expiry) revision() string {
	if x.Kind() == outrider.Postgres {
		return x.Quoted + `.xmin::text`
	}
	return x.Number(x.Version)
}

// finishedStates omits EXCLUDED: such a row was never sent, and the time of its exclusion is unknown.
var finishedStates = map[string]store.State{mapping.Published: store.Published, mapping.Discarded: store.Discarded}

// isAged returns the condition for the rows that aged returns.
func (x *expiry) isAged() string {
	old := x.finishedAt() + ` <= ` + x.cutoff()
	if x.erasure != nil {
		old += ` and ` + x.erasure.Present
	}
	return old
}

// aged returns the aged rows that satisfy a condition, in ID order. lock is a locking clause or "".
func (x *expiry) aged(t *state.Tx, where string, args []any, lock string) ([]agedRow, error) {
	var rows []agedRow
	var times []int64
	var rules []int
	var rule int
	var finished, now int64
	var shown, created, revision sql.RawBytes
	scanner := x.Keys.Scanner()
	dest := scanner.Dest(&shown, &rule, &finished, &now, &created, &revision)
	err := t.Rows(func(r *sql.Rows) error {
		err := r.Scan(dest...)
		text := string(shown) + " " + strconv.FormatInt(finished, 10) + " " + string(created) + " " + string(revision) + "\n"
		rows = append(rows, agedRow{key: scanner.Key(), state: finishedStates[string(shown)], revision: text})
		times = append(times, finished)
		rules = append(rules, rule)
		return err
	}, `select `+strings.Join([]string{x.Keys.Columns(), x.Where.ShownState, x.keep.firstMatch(), x.finishedAt(), x.Now(), x.Times.CreationStamp(""), x.revision()}, `, `)+
		` from `+x.from+` where `+x.Narrow(where, x.isAged())+` order by `+x.Qualified(x.ID)+lock, args...)
	if err != nil {
		return nil, err
	}
	states, err := x.States.Read(t, keysOf(rows), ``)
	if err != nil {
		return nil, err
	}
	for i := range rows {
		delivery := states[rows[i].key]
		if delivery != nil && x.Delivered == mapping.ByMark && x.PublishedAt == "" { // only due_at has the time of a discard
			times[i] = max(times[i], delivery.Due)
		}
		rows[i].classify(delivery, mapping.Duration(now-times[i]), x.periods)
		if rules[i] >= 0 {
			rows[i].keep(x.keep[rules[i]])
		}
	}
	return rows, nil
}

// classify applies the row's delivery state, which may be nil, and the periods.
func (r *agedRow) classify(delivery *state.DeliveryState, age time.Duration, periods store.Periods) {
	if r.state == store.Unchanged || delivery != nil && delivery.State != state.Discarded {
		r.state = store.Unchanged
		return
	}
	period := periods.Published
	if delivery != nil || r.state == store.Discarded {
		r.state, period = store.Discarded, periods.Discarded
	}
	r.expired = period > 0 && age >= period
}

// keep marks a classified row as needed.
func (r *agedRow) keep(rule keepRule) {
	if r.expired {
		r.keptBy = rule.reason
	}
	r.state, r.expired = store.Unchanged, false
}

func keysOf(rows []agedRow) []mapping.SortKey {
	keys := make([]mapping.SortKey, len(rows))
	for i := range rows {
		keys[i] = rows[i].key
	}
	return keys
}

// deleteRows deletes locked rows with their delivery state, which a new row with the same ID
// would otherwise inherit.
func (x *expiry) deleteRows(t *state.Tx, keys []mapping.SortKey) error {
	deleteEvents, deleteDone := `delete from `+x.Quoted, `delete from {done}`
	if x.Kind() == outrider.MySQL { // only this form takes a hint; a table scan would wait for uncommitted inserts
		deleteEvents, deleteDone = `delete `+x.Quoted+` from `+x.from, `delete {done} from {done} force index (primary)`
	}
	if err := x.FailedKeys.RecordSuccessors(t, keys); err != nil {
		return err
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
		return outrider.WithHint(fmt.Errorf("payload: column %s does not accept %s: %w", x.Payload, x.erasure.Value, err), erasure.Hint)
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
			"check the table's triggers, "+erasure.Hint)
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
	if x.NativeTasks { // The attempts and the failure of a task contain errors too.
		set += `, ` + x.Quote("errors") + ` = null, ` + state.FailureColumn + ` = null`
	}
	if x.Version != "" { // an application must not write back its copy of the row
		set += `, ` + x.Quote(x.Version) + ` = ` + state.Increment(x.Mapping, x.Version, `0`)
	}
	kept := []string{x.PublishedAt, x.ClaimedAt, x.CreatedAt}
	for _, a := range x.OnUpdate {
		if !slices.Contains(kept, a.Column) {
			set += `, ` + x.Quote(a.Column) + ` = ` + a.Value
		}
	}
	for _, name := range kept {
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
