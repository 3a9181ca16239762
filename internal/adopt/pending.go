package adopt

import (
	"regexp"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
)

var (
	// retryValue matches status values of rows that wait for another attempt.
	retryValue = regexp.MustCompile(`^(?:to|will|needs?|pending|awaiting|waiting|failed|error|scheduled)?(?:for)?(?:retry|retrying|retryable|retriable|requeued?|resend|backoff)(?:pending|wait|waiting|scheduled|later|required|failure|error)?$`)
	// stoppedValue matches status values of rows that must not be sent without a decision.
	stoppedValue = regexp.MustCompile(`fail|err|dead|dlq|exhaust|exceed|max|gaveup|giveup|noretry|abort|invalid|broken|fatal|cancel|skip|hold|draft|review|approval`)
	separators   = regexp.MustCompile(`[ .-]`)
)

func isRetry(value string) bool {
	return retryValue.MatchString(separators.ReplaceAllString(plain(value), ""))
}

// mayBePending reports whether a status value has no known meaning that rules out sending.
func mayBePending(value string) bool {
	name := separators.ReplaceAllString(plain(value), "")
	return name != "" && stateOf(name) == "" && !stoppedValue.MatchString(name) && !slices.Contains(givenUp, name) && !slices.Contains(heldBack, name)
}

// retryValues returns the status values, other than s.Pending, whose rows wait for a retry.
func (l *look) retryValues(s *rowstore.Status, values []string) (retries []string) {
	for _, value := range values {
		if value != s.Pending && (isRetry(value) || mayBePending(value) && l.retryScheduled(l.rowsWithStatus(s.Column, value))) {
			retries = append(retries, value)
		}
	}
	return retries
}

// retryScheduled reports whether all rows have been attempted and have a current retry time.
// Abandoned rows often keep their last retry time, so an old one is no evidence.
func (l *look) retryScheduled(rows rowSet) bool {
	i := slices.IndexFunc(l.columns, func(c rowstore.Column) bool { return slices.Contains(nextAttemptNames, plain(c.Name)) })
	if i < 0 || len(rows) == 0 || len(l.unattempted(rows)) > 0 {
		return false
	}
	recent := float64(time.Now().Add(-time.Hour).Unix())
	return !slices.ContainsFunc(rows, func(r sampleRow) bool {
		at, _ := r.seconds(l.columns[i].Name)
		return at < recent
	})
}

// proposePending considers the one status value that has no other meaning, and returns a comment
// for the pending line. It sets s.Pending only if the rows with that value look like a backlog.
func (l *look) proposePending(s *rowstore.Status, values []string, times []rowstore.Column) string {
	remaining := slices.DeleteFunc(slices.Clone(values), func(value string) bool {
		return !mayBePending(value) || slices.Contains(l.Table.AlsoPending, value)
	})
	if s.Published == "" || len(remaining) != 1 {
		return ""
	}
	value := remaining[0]
	if value == `"NULL"` {
		value = "NULL"
	}
	if !l.isBacklog(l.rowsWithStatus(s.Column, value), l.rowsWithStatus(s.Column, s.Published), times) {
		return "required: the status of events that are waiting to be sent; the only remaining value is " + remaining[0]
	}
	s.Pending = value
	return "the only remaining value, found only in the newest rows; verify that these rows should be sent"
}

// isBacklog reports whether rows are unattempted and no delivered row is newer.
func (l *look) isBacklog(rows, delivered rowSet, times []rowstore.Column) bool {
	if len(rows) == 0 || len(l.unattempted(rows)) < len(rows) ||
		slices.ContainsFunc(times, func(c rowstore.Column) bool { return rows.countSet(c.Name) > 0 }) {
		return false
	}
	if len(delivered) == 0 {
		return true
	}
	if id := l.Table.ID; isNumber(l.column(id)) {
		oldest, _ := rows.bounds(id)
		_, newest := delivered.bounds(id)
		return oldest > newest
	}
	var newest float64
	for _, r := range delivered {
		at, _ := r.seconds(l.Table.CreatedAt)
		newest = max(newest, at)
	}
	return !slices.ContainsFunc(rows, func(r sampleRow) bool {
		at, ok := r.seconds(l.Table.CreatedAt)
		return !ok || at < newest
	})
}
