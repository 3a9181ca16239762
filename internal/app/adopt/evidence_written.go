package adopt

import (
	"math"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/rowstore"
)

// presetByApplication reports whether the application appears to set a column that a role would overwrite.
func (e *evidence) presetByApplication(role string, c rowstore.Column) bool {
	// A publisher may leave its lock or its last error in a row that it has requeued.
	if name := plain(c.Name); strings.HasPrefix(name, "locked") || strings.HasPrefix(name, "last") {
		return false
	}
	set := withValue(e.unattempted(e.pendingRows()), c.Name)
	if !e.configured { // inference can omit the role, which is safe
		return len(set) > 0
	}
	// A snooze, an outage, a redrive or an UPDATE leaves a row pending with no attempts. Only a
	// value that no delivery writes is therefore evidence against a mapping that may be in use.
	return 2*len(set.Where(e.writtenByDelivery(role, c))) < len(set)
}

// writtenByDelivery returns a test for whether a relay, a worker or the previous publisher can have
// written a row's value in a column.
func (e *evidence) writtenByDelivery(role string, c rowstore.Column) func(sample.Row) bool {
	name, wasDelivered := plain(c.Name), e.duringLifetime(e.mapping.PublishedAt)
	switch role {
	case "published_at":
		possible := e.notDeliveryTime(c) == ""
		return func(r sample.Row) bool { return possible && wasDelivered(r) }
	case "claimed_at":
		wasClaimed := e.duringLifetime(c.Name)
		// A claim writes its owner too, if that is mapped. A column's name can outweigh a missing one.
		needsOwner := e.mapping.ClaimedBy != "" && !e.mapping.Workers && !claimName.MatchString(name)
		return func(r sample.Row) bool {
			return e.delaysTasks(c.Name) || wasClaimed(r) && (!needsOwner || r[e.mapping.ClaimedBy] != "" || wasDelivered(r))
		}
	case "claimed_by":
		return func(r sample.Row) bool {
			return claimName.MatchString(name) || strings.HasPrefix(r[c.Name], "outrider-") || wasDelivered(r)
		}
	}
	return func(r sample.Row) bool {
		return strings.Contains(name, "err") || ownError.MatchString(r[c.Name]) || wasDelivered(r)
	}
}

// duringLifetime returns a test for whether a row's time in a column is between its insertion and now.
func (e *evidence) duringLifetime(column string) func(sample.Row) bool {
	const tolerance = 10 * slack
	now := e.storedNow(column)
	offset := now - e.storedNow(e.mapping.CreatedAt)
	return func(r sample.Row) bool {
		at, set := r.Seconds(column)
		created, known := r.Seconds(e.mapping.CreatedAt)
		return set && at <= now+tolerance && (!known || at-offset >= created-tolerance) && !e.equalsCreation(r, column)
	}
}

// equalsCreation reports whether a column has the time of a row's insertion. Whole seconds can be
// equal by coincidence.
func (e *evidence) equalsCreation(r sample.Row, column string) bool {
	at, _ := r.Seconds(column)
	created, _ := r.Seconds(e.mapping.CreatedAt)
	return created != math.Trunc(created) && math.Abs(at-created) < 0.001
}

// delaysTasks reports whether a pending task is due at the time in a column plus the retry delay.
// A worker then writes any time there, to postpone a task or to keep it due.
func (e *evidence) delaysTasks(column string) bool {
	t := e.mapping
	return e.configured && t.Workers && t.NextAttempt == "" && column == t.ClaimedAt
}

// unlessDelay returns SQL for a value that is derived from a time column, or NULL in the rows in
// which that column holds a delay instead of the time of an update.
func (e *evidence) unlessDelay(column, value string) string {
	if !e.delaysTasks(column) {
		return value
	}
	return "case when " + e.pendingSQL() + " then null else " + value + " end"
}

// neverClaimed reports whether a row that has a claim time shows that no claim has written it.
func (e *evidence) neverClaimed(r sample.Row) bool {
	const claimAndOutcome = 2 // each increments the version
	t := e.mapping
	return t.Version != "" && r.Integer(t.Version) < claimAndOutcome || e.equalsCreation(r, t.ClaimedAt)
}

// withValue returns the rows in which a column is not NULL, empty or zero.
func withValue(rows sample.Rows, column string) sample.Rows {
	return rows.Where(func(r sample.Row) bool { return sample.Rows{r}.CountSet(column) > 0 })
}
