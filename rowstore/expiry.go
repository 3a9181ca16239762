package rowstore

import (
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// expiry decides which rows have expired. Listing, reading and removal all use it.
type expiry struct {
	*events
	periods store.Periods
	builtin bool     // a migration created the table
	from    string   // the table, with a hint for the index on its ID
	keep    []string // conditions under which a finished row is kept
	erasure *erasure // nil: rows are deleted
}

// agedRow is a row that is older than the shortest period.
type agedRow struct {
	at       place
	state    store.State // Unchanged: it is still needed
	expired  bool
	revision string // changes if the row is replaced or completed again
}

// builtin reports whether a migration created the table.
func (s *Store) builtin() bool { return s.events.native() || s.prefix == "outbox_" }

// checkAge refuses a mapping in which finished rows have no time.
func (e *events) checkAge() error {
	if e.Status == nil || e.PublishedAt != "" || e.ClaimedAt != "" || e.CreatedAt != "" {
		return nil
	}
	return outrider.WithHint(fmt.Errorf("neither published_at nor created_at is mapped, so the age of the rows of %s is unknown", e.Name),
		"map one of these keys, or remove retention from the source")
}

// earliestTime is the start of 1971 in microseconds. An earlier time in an adopted table is a
// placeholder such as 0, or a number in another unit than the mapped one.
const earliestTime = `31536000000000`

// finishedAt returns the time from which a row's period counts, in microseconds, or NULL.
func (x *expiry) finishedAt() string {
	var times []string
	if x.Delivered == byNote {
		times = append(times, `(select d.done_at from {done} d where d.source = `+x.text(x.source)+` and d.row_id = `+x.idAsText()+
			` and d.made_at = `+x.made1(x.table+`.`)+` and d.done_at > `+excludedAt+`)`)
	}
	for _, name := range []string{x.PublishedAt, x.ClaimedAt, x.CreatedAt} {
		if name == "" {
			continue
		}
		at := x.micros(x.columns[name])
		if !x.builtin {
			at = `case when ` + at + ` >= ` + earliestTime + ` then ` + at + ` end`
		}
		times = append(times, at)
	}
	return `coalesce(` + strings.Join(times, `, `) + `, null)`
}

// cutoff returns the latest time that the shortest period has passed for.
func (x *expiry) cutoff() string {
	shortest := min(x.periods.Published, x.periods.Discarded)
	if shortest <= 0 {
		shortest = max(x.periods.Published, x.periods.Discarded)
	}
	return `(` + x.now + ` - ` + strconv.FormatInt(shortest.Microseconds(), 10) + `)`
}

// revision returns the best available indicator that a row was updated.
func (x *expiry) revision() string {
	switch {
	case x.kind == outrider.Postgres:
		return x.table + `.xmin::text`
	case x.Version != "":
		return x.version()
	}
	return `0`
}

// finishedStates omits EXCLUDED: such a row was never sent, and the time of its exclusion is unknown.
var finishedStates = map[string]store.State{"PUBLISHED": store.Published, "DISCARDED": store.Discarded}

// aged returns the aged rows that satisfy a condition, in ID order. lock is a locking clause or "".
func (x *expiry) aged(t *tx, where string, args []any, lock string) ([]agedRow, error) {
	state, old := x.shownState(), x.finishedAt()+` <= `+x.cutoff()
	if len(x.keep) > 0 {
		state = `case when ` + strings.Join(x.keep, ` or `) + ` then 'HELD' else ` + state + ` end`
	}
	if x.erasure != nil {
		old += ` and ` + x.erasure.present
	}
	var rows []agedRow
	var times []int64
	var now int64
	p := x.placeDest()
	var shown, created, revision sql.RawBytes
	var finished int64
	dest := append(p.dest(), &shown, &finished, &now, &created, &revision)
	err := t.rows(func(r *sql.Rows) error {
		err := r.Scan(dest...)
		text := string(shown) + " " + strconv.FormatInt(finished, 10) + " " + string(created) + " " + string(revision) + "\n"
		rows = append(rows, agedRow{at: p.place(), state: finishedStates[string(shown)], revision: text})
		times = append(times, finished)
		return err
	}, `select `+strings.Join([]string{x.places(), state, x.finishedAt(), x.now, x.made1(""), x.revision()}, `, `)+
		` from `+x.from+` where `+x.those(where, old)+` order by `+x.table+`.`+x.col(x.ID)+lock, args...)
	if err != nil {
		return nil, err
	}
	exceptions, err := readExceptions(t, x.source, agedPlaces(rows), ``)
	if err != nil {
		return nil, err
	}
	for i := range rows {
		exception := exceptions[rows[i].at]
		if exception != nil && x.Delivered == byMark && x.PublishedAt == "" { // only due_at has the time of a discard
			times[i] = max(times[i], exception.due)
		}
		rows[i].classify(exception, span(now-times[i]), x.periods)
	}
	return rows, nil
}

// denseIDs reports whether n ascending IDs are integers that fill at least half of their range.
// Reading that range is faster than looking up each ID.
func denseIDs(first, last any, n int) bool {
	from, fromOK := first.(int64)
	to, toOK := last.(int64)
	return fromOK && toOK && uint64(to-from) < 2*uint64(n)
}

// classify applies the row's state in {exceptions}, if it has one, and the periods.
func (r *agedRow) classify(x *exception, age time.Duration, periods store.Periods) {
	if r.state == store.Unchanged || x != nil && x.state != discarded {
		r.state = store.Unchanged
		return
	}
	period := periods.Published
	if x != nil || r.state == store.Discarded {
		r.state, period = store.Discarded, periods.Discarded
	}
	r.expired = period > 0 && age >= period
}

func agedPlaces(rows []agedRow) []place {
	ids := make([]place, len(rows))
	for i := range rows {
		ids[i] = rows[i].at
	}
	return ids
}

// payloadToken starts the token of a segment that was listed for erasure.
const payloadToken = "payloads:"

// segment describes expired rows.
func (x *expiry) segment(rows []agedRow) store.Segment {
	s := store.Segment{Events: int64(len(rows)), Periods: x.periods}
	s.Rows = make([]string, len(rows))
	revisions, states := make([]byte, 0, 96*len(rows)), make([]byte, len(rows))
	for i, r := range rows {
		s.Rows[i], states[i] = idText(x.idOf(r.at)), '0'+byte(r.state)
		revisions = strconv.AppendBool(hex.AppendEncode(revisions, []byte(r.at)), r.expired)
		revisions = append(revisions, r.revision...)
	}
	if s.Token = fmt.Sprintf("%x %s", sha256.Sum256(revisions), states); x.erasure != nil {
		s.Token = payloadToken + s.Token
	}
	return s
}

// listedStates returns the states with which the rows of a segment were listed. They are the
// second word of its token, so recheck accepts no others.
func listedStates(s store.Segment) ([]store.State, error) {
	_, digits, _ := strings.Cut(s.Token, " ")
	if len(digits) != len(s.Rows) {
		return nil, store.ErrSegmentChanged
	}
	states := make([]store.State, len(digits))
	for i := range states {
		states[i] = store.State(digits[i] - '0')
	}
	return states, nil
}

// recheck returns the rows of a segment, or ErrSegmentChanged if they are not as they were listed.
func (x *expiry) recheck(t *tx, s store.Segment, lock string) ([]agedRow, error) {
	var ids []any
	for _, text := range s.Rows {
		if id, ok := x.listedID(text); ok {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 || len(ids) > store.MaxRows {
		return nil, store.ErrSegmentChanged
	}
	in, args := x.ids(ids)
	rows, err := x.aged(t, in, args, lock)
	if err == nil && (len(rows) != len(s.Rows) || x.segment(rows).Token != s.Token) {
		return nil, store.ErrSegmentChanged
	}
	return rows, err
}

// listedID is the inverse of idText. Unlike parseID, it does not normalize or validate text.
func (e *events) listedID(text string) (any, bool) {
	if e.id.class == texts || e.id.class == uuids {
		return text, true
	}
	return e.parseID(text)
}
