package adopt

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// usualAttempts is the lowest limit on attempts that publishers commonly have.
const usualAttempts = 3

var claimName = regexp.MustCompile(`lock|lease|claim|attempted|processing`)

func (e *evidence) hasPublishValues(c rowstore.Column) bool {
	publishes := func(value string) bool { return stateOf(value) != "" && publishName.MatchString(plain(value)) }
	for value := range e.table.Rows.GroupBy(c.Name) {
		if publishes(value) {
			return true
		}
	}
	return slices.ContainsFunc(slices.Concat(c.Words, e.table.CheckValues(c.Name)), publishes)
}

// notDeliveryTime returns why a time column cannot record delivery, or "".
func (e *evidence) notDeliveryTime(c rowstore.Column) string {
	switch {
	case !c.Null:
		return "it is NOT NULL, so it is set on insert"
	case c.Touched || currentTime.MatchString(e.table.Default(c.Name)):
		return "the database sets it automatically"
	case publishName.MatchString(plain(c.Name)):
		return ""
	}
	earlier := e.table.Rows.Where(func(r sample.Row) bool {
		at, ok := r.Seconds(c.Name)
		created, _ := r.Seconds(e.mapping.CreatedAt)
		return ok && at < created
	})
	if 2*len(earlier) > e.table.Rows.CountSet(c.Name) {
		return "it is usually earlier than " + e.mapping.CreatedAt
	}
	return ""
}

// fewerAttempts reports whether every row has fewer attempts than all of the others.
func (e *evidence) fewerAttempts(rows, others sample.Rows) bool {
	if len(rows) == 0 || len(others) == 0 || len(e.counters) == 0 {
		return false
	}
	_, most := rows.Bounds(e.counters[0])
	limit, _ := others.Bounds(e.counters[0])
	return most < limit
}

// mayHaveAttemptsLeft returns the failed rows that have fewer attempts than their limit, than
// another row, or than publishers usually allow.
func (e *evidence) mayHaveAttemptsLeft(failed sample.Rows, attempts string) sample.Rows {
	limit := e.attemptLimit()
	if attempts == "" || len(failed) == 0 {
		return nil
	}
	_, most := e.table.Rows.Bounds(attempts)
	return failed.Where(func(r sample.Row) bool {
		return r.Integer(attempts) > 0 && r.Integer(attempts) < cmp.Or(r.Integer(limit), max(most, usualAttempts))
	})
}

// retryTimeColumn returns the column that holds the time of the next attempt, or "".
func (e *evidence) retryTimeColumn() string {
	if e.mapping.NextAttempt != "" {
		return e.mapping.NextAttempt
	}
	return e.columnFor(nextAttemptRole)
}

// retryScheduled reports whether all rows have been attempted and have a current retry time.
// Abandoned rows often keep their last retry time, so an old one is no evidence.
func (e *evidence) retryScheduled(rows sample.Rows) bool {
	column := e.retryTimeColumn()
	if column == "" || len(rows) == 0 || len(e.unattempted(rows)) > 0 {
		return false
	}
	recent := e.storedNow(column) - time.Hour.Seconds()
	return !slices.ContainsFunc(rows, func(r sample.Row) bool {
		at, _ := r.Seconds(column)
		return at < recent
	})
}

// plannedRetries returns the rows that were attempted, and whose next attempt is in the future.
func (e *evidence) plannedRetries(rows sample.Rows) sample.Rows {
	return e.awaitingRetry(rows).Where(func(r sample.Row) bool { return len(e.unattempted(sample.Rows{r})) == 0 })
}

// awaitingRetry returns the rows whose next attempt is in the future.
func (e *evidence) awaitingRetry(rows sample.Rows) sample.Rows {
	column := e.retryTimeColumn()
	current := e.storedNow(column)
	return rows.Where(func(r sample.Row) bool { at, _ := r.Seconds(column); return at > current+1 })
}

// isBacklog reports whether rows are unattempted and no delivered row is newer.
func (e *evidence) isBacklog(rows, delivered sample.Rows, times []rowstore.Column) bool {
	if len(rows) == 0 || len(e.unattempted(rows)) < len(rows) ||
		slices.ContainsFunc(times, func(c rowstore.Column) bool { return rows.CountSet(c.Name) > 0 }) {
		return false
	}
	if len(delivered) == 0 {
		return true
	}
	if id := e.mapping.ID; isNumber(e.table.Column(id)) {
		oldest, _ := rows.Bounds(id)
		_, newest := delivered.Bounds(id)
		return oldest > newest
	}
	var newest float64
	for _, r := range delivered {
		at, _ := r.Seconds(e.mapping.CreatedAt)
		newest = max(newest, at)
	}
	return !slices.ContainsFunc(rows, func(r sample.Row) bool {
		at, ok := r.Seconds(e.mapping.CreatedAt)
		return !ok || at < newest
	})
}

// largeObjectColumn returns the payload or headers column if it holds large object references
// although its type is text or integer, as Hibernate's @Lob does. The store recognizes type oid.
func (e *evidence) largeObjectColumn() (column string, allRows bool) {
	for _, name := range []string{e.mapping.Payload, e.mapping.Headers} {
		if c := e.table.Column(name); e.db.Dialect != outrider.Postgres || !isText(c) && !isNumber(c) {
			continue
		}
		var oids []string
		for _, r := range e.table.Rows {
			if _, err := strconv.ParseUint(r[name], 10, 32); err == nil {
				oids = append(oids, r[name])
			}
		}
		if len(oids) == 0 {
			continue
		}
		n := e.db.Number(`select count(*) from unnest('{` + strings.Join(oids, ",") + `}'::bigint[]) v (n) join pg_largeobject_metadata m on m.oid = v.n::oid`)
		if n > 0 {
			return name, n == int64(e.table.Rows.CountSet(name))
		}
	}
	return "", false
}

// applicationData returns evidence that a column holds application data, or "".
func (e *evidence) applicationData(role string, c rowstore.Column) string {
	switch role {
	case "version":
		if reason := e.numbersEvents(c.Name); reason != "" {
			return reason
		}
	case "attempts":
		if value := e.table.DefaultValue(c.Name); value != "" && value != "0" {
			return "it starts at " + value + " instead of 0"
		}
	case "published_at", "claimed_by", "claimed_at", "error":
		if e.presetByApplication(role, c) {
			return "it is already set in pending rows with no recorded attempt"
		}
	}
	for _, x := range e.table.Indexes {
		if role != "published_at" && x.Unique && slices.Contains(x.Columns, c.Name) && !slices.Contains(x.Columns, e.mapping.ID) {
			return "it is part of the unique index " + x.String()
		}
	}
	return ""
}

// recordsClaim reports whether a column holds the owner or the time of a publisher's claim.
func (e *evidence) recordsClaim(c rowstore.Column, s *rowstore.Status, marksClaims bool) bool {
	name := plain(c.Name)
	pending := e.unattempted(e.table.RowsWith(s.Column, s.Pending))
	switch {
	case strings.HasPrefix(name, "locked"):
		return true
	case pending.CountSet(c.Name) > 0:
		return false
	case !claimName.MatchString(name): // also common in application data
		claimed := slices.Concat(e.table.RowsWith(s.Column, s.Publishing), e.table.RowsWith(s.Column, s.Published))
		return (s.Publishing != "" || marksClaims) && len(pending) > 0 && claimed.CountSet(c.Name) > 0
	}
	return c.Null
}
