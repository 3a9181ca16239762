package rowstore

import (
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// change is what is written to rows of the events' table.
type change struct {
	set  []string
	args []any
}

func (c *change) add(set string, args ...any) {
	c.set, c.args = append(c.set, set), append(c.args, args...)
}

// status sets it to a word, if there is one.
func (e *events) status(c *change, word string) {
	if e.says(word) {
		c.add(e.col(e.Status.Column) + ` = ` + e.word(word))
	}
}

// letGo says that nobody has the row in hand any more.
func (e *events) letGo(c *change) {
	for _, name := range []string{e.ClaimedBy, e.ClaimedAt} {
		if name != "" && e.columns[name].Null {
			c.add(e.col(name) + ` = null`)
		}
	}
}

// failure is what is noted of a try that failed.
func (e *events) failure(c *change, o *store.Outcome) {
	if e.Attempts != "" && e.AttemptsCount == "failures" {
		c.add(e.col(e.Attempts)+` = ?`, e.fitAttempts(o.Attempts))
	}
	if e.Error != "" {
		why := e.columns[e.Error]
		arg := `?`
		if why.charset != "" && why.charset != "utf8mb4" { // what it cannot hold would be an error, each time
			arg = `convert(? using ` + why.charset + `)`
		}
		c.add(e.col(e.Error)+` = `+arg, e.fit(e.Error, o.Class+": "+o.Message))
	}
	if e.NextAttempt != "" && o.State == store.Waiting {
		c.add(e.col(e.NextAttempt)+` = `+e.at(e.NextAttempt, `?`), storekit.CeilMicros(o.Due))
	}
}

// fitAttempts limits a count to the range of the attempts column.
func (e *events) fitAttempts(n int) int64 { return min(int64(n), e.columns[e.Attempts].most) }

// fit is as much of a text as a column takes.
func (e *events) fit(column, text string) string {
	length := store.MaxMessage
	if l := e.columns[column].Length; l > 0 {
		length = min(length, l)
	}
	return cutTo(store.CleanText(text), length)
}

// cutTo keeps a text within so many characters.
func cutTo(s string, length int) string {
	for i := range s {
		if length == 0 {
			return s[:i]
		}
		length--
	}
	return s
}

// over is what is written to a row that is not to be sent any more.
func (e *events) over(discarded bool) (c change) {
	if s := e.Status; s != nil && discarded {
		e.status(&c, s.Discarded)
	} else if s != nil {
		e.status(&c, s.Published)
	}
	if e.PublishedAt != "" {
		c.add(e.col(e.PublishedAt) + ` = ` + e.at(e.PublishedAt, `0`))
	}
	return c
}

// by is how a lease shows that it has a row in hand. It outlives the lease's owner, and
// fits any column.
func by(lease int64) string { return fmt.Sprint("outrider-", lease) }

// held is the condition that a row is in hand under a lease, as far as the table tells.
func (e *events) held(lease int64) (string, []any) {
	switch {
	case !e.marks():
		return e.open, nil
	case e.ClaimedBy != "":
		return e.hand + ` and ` + e.col(e.ClaimedBy) + ` = ?`, []any{by(lease)}
	}
	return e.hand, nil
}

// unchanged is the condition that a row is in hand, and as it was read, where rows have a
// version. Of one that is marked as in hand the mark tells whose it is: if a version that
// somebody has raised since mattered, it would stay there for ever.
func (e *events) unchanged(lease, version int64) (string, []any) {
	where, args := e.held(lease)
	if e.Version != "" && !e.marks() {
		return where + ` and ` + e.version() + ` = ?`, append(args, version)
	}
	return where, args
}

// apply changes rows that a lease has in hand. What somebody has changed since it was
// read is left as it is.
func (e *events) apply(t *tx, lease int64, rows []*row, c change) error {
	if len(c.set) == 0 || len(rows) == 0 {
		return nil
	}
	for version, ids := range e.versions(rows) {
		where, args := e.unchanged(lease, version)
		if err := e.update(t, ids, c, where, args); err != nil {
			return err
		}
	}
	return nil
}

// version is that of a row. Of one that was written without it, it is 0, as it is read.
func (e *events) version() string { return `coalesce(` + e.col(e.Version) + `, 0)` }

// next is the number behind that of a column; where it has no room for another, it is over.
func (e *events) next(name, over string) string {
	col := `coalesce(` + e.col(name) + `, 0)`
	return `case when ` + col + ` < ` + strconv.FormatInt(e.columns[name].most, 10) + ` then ` + col + ` + 1 else ` + over + ` end`
}

// versions are the rows by the version that they have.
func (e *events) versions(rows []*row) map[int64][]place {
	out := map[int64][]place{}
	for _, r := range rows {
		v := int64(0)
		if e.Version != "" {
			v = r.version
		}
		out[v] = append(out[v], r.at)
	}
	return out
}

// update changes those of some rows that a condition holds for.
func (e *events) update(t *tx, ids []place, c change, where string, args []any) error {
	set := c.set
	if e.Version != "" {
		set = append(slices.Clone(set), e.col(e.Version)+` = `+e.next(e.Version, `0`))
	}
	err := t.changeRows(ids, func(chunk []place) error {
		in, list := e.in(chunk)
		_, err := t.exec(`update `+e.byID+` set `+strings.Join(set, `, `)+` where `+e.those(in, where), slices.Concat(c.args, list, args)...)
		return err
	})
	if err != nil {
		return fmt.Errorf("table %s: %w", e.Name, err)
	}
	return nil
}

// publish records the delivery of rows. It returns those whose message has changed since it was
// read, which must be sent again. Changes to other columns, even the version, are ignored.
func (e *events) publish(t *tx, lease int64, rows []*row) ([]changedRow, error) {
	if len(rows) == 0 {
		return nil, nil
	}
	where, args := e.held(lease)
	changed, err := e.completeUnchanged(t, rows, where, args, func(rows []*row, where string, args []any) error {
		switch e.Delivered {
		case byNote:
			return e.noteRows(t, rows)
		case byDelete:
			return e.done(t, placesOfRows(rows), where, args)
		}
		return e.update(t, placesOfRows(rows), e.over(false), where, args)
	})
	if err != nil {
		return nil, err
	}
	if err := e.confirmRevisions(t, rows, changed); err != nil {
		return nil, err
	}
	return changed, e.putRevisions(t, changed)
}

// done removes those of some rows that a condition holds for.
func (e *events) done(t *tx, ids []place, where string, more []any) error {
	err := t.changeRows(ids, func(chunk []place) error {
		in, args := e.in(chunk)
		_, err := t.exec(`delete from `+e.table+` where `+e.those(in, where), slices.Concat(args, more)...)
		return err
	})
	if err != nil {
		return fmt.Errorf("table %s: %w", e.Name, err)
	}
	return nil
}

// retry notes that a row is to be sent again.
func (e *events) retry(t *tx, lease int64, r *row, o *store.Outcome) error {
	var c change
	if e.marks() {
		e.status(&c, e.Status.Pending)
		e.letGo(&c)
	}
	e.failure(&c, o)
	return e.apply(t, lease, []*row{r}, c)
}

// fail notes that a row is given up.
func (e *events) fail(t *tx, lease int64, r *row, o *store.Outcome) error {
	var c change
	if e.Status != nil {
		e.status(&c, e.Status.Failed)
	}
	if len(c.set) == 0 && e.marks() { // without a word for it the outbox alone knows
		e.status(&c, e.Status.Pending)
	}
	e.failure(&c, o)
	return e.apply(t, lease, []*row{r}, c)
}

// giveBack makes rows pending again that a lease has in hand, whoever had it.
func (e *events) giveBack(t *tx, lease int64, ids []place) error {
	if !e.marks() || len(ids) == 0 {
		return nil
	}
	var c change
	e.status(&c, e.Status.Pending)
	e.letGo(&c)
	where, args := e.held(lease)
	return e.update(t, ids, c, where, args)
}

// claiming is the change that marks a row as claimed under a lease.
func (e *events) claiming(lease int64) change {
	var c change
	e.status(&c, e.Status.Publishing)
	if e.ClaimedBy != "" {
		c.add(e.col(e.ClaimedBy)+` = ?`, by(lease))
	}
	if e.ClaimedAt != "" {
		c.add(e.col(e.ClaimedAt) + ` = ` + e.at(e.ClaimedAt, `0`))
	}
	if e.Attempts != "" && e.AttemptsCount == "claims" {
		c.add(e.col(e.Attempts) + ` = ` + e.next(e.Attempts, e.col(e.Attempts)))
	}
	return c
}

// take marks rows as claimed and reports which ones it marked; nil means all. Another writer may
// have claimed or changed a row since it was read. Later rows of the same key must wait for
// that row, and are reported as false.
func (e *events) take(t *tx, lease int64, rows []*row) (map[place]bool, error) {
	got, err := e.lockRows(t, rows)
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", e.Name, err)
	}
	taken := make([]*row, 0, len(rows))
	missing := map[string]bool{}
	for _, r := range rows {
		switch key := r.rec.Key; {
		case got != nil && !got[r.at]:
			missing[key] = key != ""
		case missing[key]:
			got[r.at] = false
		default:
			taken = append(taken, r)
		}
	}
	where, args := e.claimable(inPlaceAmong(rows))
	return got, e.claimKeepingContent(t, taken, func() error { return e.update(t, placesOfRows(taken), e.claiming(lease), where, args) })
}

// lockRows locks rows that are as they were read, and tells which could be; nil: all, as is
// the rule. Then it is enough to have them counted.
func (e *events) lockRows(t *tx, rows []*row) (got map[place]bool, err error) {
	locked := 0
	err = e.locking(rows, func(from string, args []any) error {
		var n int
		err := t.row([]any{&n}, `select count(*) from (select 1`+from+`) those`, args...)
		locked += n
		return err
	})
	if err != nil || locked == len(rows) {
		return nil, err
	}
	got = map[place]bool{}
	p := e.placeDest()
	dest := p.dest()
	return got, e.locking(rows, func(from string, args []any) error {
		return t.rows(func(r *sql.Rows) error {
			err := r.Scan(dest...)
			got[p.place()] = true
			return err
		}, `select `+e.places()+from, args...)
	})
}

// locking calls f with the end of a query that locks some of these rows, until it has been
// called for all.
func (e *events) locking(rows []*row, f func(from string, args []any) error) error {
	inPlace := inPlaceAmong(rows)
	for version, ids := range e.versions(rows) {
		where, more := e.claimable(inPlace)
		if e.Version != "" {
			where, more = where+` and `+e.version()+` = ?`, append(more, version)
		}
		for chunk := range slices.Chunk(ids, most) {
			in, args := e.in(chunk)
			if err := f(` from `+e.byID+` where `+e.those(in, where)+e.skip, slices.Concat(args, more)); err != nil {
				return err
			}
		}
	}
	return nil
}

// revive makes failed rows pending, with a count that begins anew.
func (e *events) revive(t *tx, ids []place) error {
	if e.native() { // a task that waits is hurried
		var c change
		c.add(e.col(e.NextAttempt) + ` = null`)
		if err := e.update(t, ids, c, e.pending, nil); err != nil {
			return err
		}
	}
	if e.Workers {
		if err := e.update(t, ids, e.resetting(), e.pending, nil); err != nil {
			return err
		}
	}
	if !e.says(e.failedWord()) {
		return nil
	}
	return e.update(t, ids, e.resetting(), e.is(e.Status.Failed), nil)
}

// resetting is the change that makes a row pending, with no attempts.
func (e *events) resetting() (c change) {
	if e.Status != nil {
		e.status(&c, e.Status.Pending)
	}
	e.resetAttempts(&c)
	e.letGo(&c)
	return c
}

// resetAttempts clears the number of attempts and the time of the next one.
func (e *events) resetAttempts(c *change) {
	if e.Attempts != "" {
		c.add(e.col(e.Attempts) + ` = 0`)
	}
	if e.NextAttempt != "" && e.columns[e.NextAttempt].Null {
		c.add(e.col(e.NextAttempt) + ` = null`)
	} else if e.NextAttempt != "" {
		c.add(e.col(e.NextAttempt) + ` = ` + e.at(e.NextAttempt, `0`))
	}
}

func (e *events) failedWord() string {
	if e.Status == nil {
		return ""
	}
	return e.Status.Failed
}

// discard ends rows that an operator does not want to be sent.
func (e *events) discard(t *tx, ids []place) error {
	// Nobody has them in hand; what has been sent since is left as it is.
	open := e.pending
	if e.says(e.failedWord()) {
		open = `(` + open + ` or ` + e.is(e.Status.Failed) + `)`
	}
	return e.finish(t, ids, true, open)
}

// finish ends those of some rows that satisfy a condition, in the way that Table.Delivered sets.
func (e *events) finish(t *tx, ids []place, discarded bool, where string) error {
	switch e.Delivered {
	case byMark:
		return e.update(t, ids, e.over(discarded), where, nil)
	case byDelete:
		return e.done(t, ids, where, nil)
	}
	var rows []*row
	for _, id := range ids {
		r, err := e.reread(t, id)
		if err != nil {
			return err
		}
		if r.at == id {
			rows = append(rows, &r)
		}
	}
	return e.noteRows(t, rows)
}
