package adopt

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
)

var (
	// retryValue matches status values of rows that wait for another attempt.
	retryValue = regexp.MustCompile(`^(?:to|will|needs?|pending|awaiting|waiting|failed|error|scheduled)?(?:for)?(?:retry|retrying|retryable|retriable|requeued?|resend|backoff)(?:pending|wait|waiting|scheduled|later|required|failure|error)?$`)
	// stoppedValue matches status values of rows that must not be sent without a decision.
	stoppedValue = regexp.MustCompile(`fail|err|dead|dlq|exhaust|exceed|max|gaveup|giveup|noretry|abort|invalid|broken|fatal|cancel|skip|hold|draft|review|approval`)
	// failureValue matches status values that some publishers retry and others treat as final.
	failureValue = regexp.MustCompile(`^(?:send|publish|delivery)?(?:fail|failed|failure|error|errored)$`)
	// deadValue matches status values of rows that have no attempts left.
	deadValue  = regexp.MustCompile(`^(?:dead|deadletter|deadlettered|dlq|permanent(?:ly)?fail(?:ed|ure)|failedpermanent(?:ly)?)$`)
	separators = regexp.MustCompile(`[ .-]`)
)

func plainStatus(value string) string { return separators.ReplaceAllString(plain(value), "") }

func isRetry(value string) bool   { return retryValue.MatchString(plainStatus(value)) }
func isFailure(value string) bool { return failureValue.MatchString(plainStatus(value)) }
func isDead(value string) bool    { return deadValue.MatchString(plainStatus(value)) }

// mayBePending reports whether a status value has no known meaning that rules out sending.
func mayBePending(value string) bool {
	name := plainStatus(value)
	return name != "" && stateOf(name) == "" && !stoppedValue.MatchString(name) && !slices.Contains(givenUp, name) && !slices.Contains(heldBack, name)
}

// retryValues returns the status values, other than s.Pending, whose rows wait for a retry.
func (l *look) retryValues(s *rowstore.Status, values []string) (retries []string) {
	for _, value := range values {
		if !slices.Contains([]string{s.Pending, s.Publishing, s.Published, s.Failed}, value) && (isRetry(value) || mayBePending(value) && l.retryScheduled(l.rowsWithStatus(s.Column, value))) {
			retries = append(retries, value)
		}
	}
	return retries
}

// proposeRetriedFailures maps a value such as FAILED as pending if its rows wait for a retry and
// another value marks permanent failures, or if the index of pending rows includes it.
func (l *look) proposeRetriedFailures(s *rowstore.Status, values []string) {
	dead := ""
	if i := slices.IndexFunc(values, isDead); i >= 0 {
		dead = values[i]
	}
	for _, value := range values {
		if value == s.Pending || !isFailure(value) {
			continue
		}
		rows := l.rowsWithStatus(s.Column, value)
		polled := slices.ContainsFunc(l.indexes, func(x index) bool {
			return !x.unique && strings.Contains(x.where, l.text(s.Pending)) && strings.Contains(x.where, l.text(value)) && takes(x.where, s.Column, value)
		})
		if polled || dead != "" && (l.retryScheduled(rows) || l.fewerAttempts(rows, l.rowsWithStatus(s.Column, dead))) {
			l.Table.AlsoPending = append(l.Table.AlsoPending, value)
			s.Failed = dead
		}
	}
}

// fewerAttempts reports whether every row has fewer attempts than all of the others.
func (l *look) fewerAttempts(rows, others rowSet) bool {
	if len(rows) == 0 || len(others) == 0 || len(l.counters) == 0 {
		return false
	}
	_, most := rows.bounds(l.counters[0])
	limit, _ := others.bounds(l.counters[0])
	return most < limit
}

// mayHaveAttemptsLeft returns the failed rows that have fewer attempts than their limit, than
// another row, or than publishers usually allow.
func (l *look) mayHaveAttemptsLeft(failed rowSet) rowSet {
	const usualLimit = 3
	attempts, limit := l.Table.Attempts, l.attemptLimit()
	if attempts == "" || len(failed) == 0 {
		return nil
	}
	_, most := l.sampled.bounds(attempts)
	return failed.where(func(r sampleRow) bool {
		return r.integer(attempts) > 0 && r.integer(attempts) < cmp.Or(r.integer(limit), max(most, usualLimit))
	})
}

// findAmbiguousFailed reports rows that are mapped as permanent failures but have a retry time.
func (l *look) findAmbiguousFailed() {
	s := l.Table.Status
	if s == nil || !isFailure(s.Failed) {
		return
	}
	column, current := l.retryTimeColumn(), float64(time.Now().Unix())
	waiting := l.rowsWithStatus(s.Column, s.Failed).where(func(r sampleRow) bool {
		at, _ := r.seconds(column)
		// With a configured mapping, a past time may be that of the relay's own last attempt.
		return at > current+1 || !l.given && l.retryScheduled(rowSet{r})
	})
	sign := " with a recent or future " + column
	if len(waiting) == 0 && !l.given {
		waiting, sign = l.mayHaveAttemptsLeft(l.rowsWithStatus(s.Column, s.Failed)), " with a low "+l.Table.Attempts
	}
	if len(waiting) > 0 {
		l.found("ambiguous-failed", "cannot determine whether "+s.Failed+" in column "+s.Column+" is final; the relay does not retry these rows, and later events can overtake them",
			countRows(int64(len(waiting)))+" in status "+s.Failed+sign+l.among(),
			"if your publisher retries these rows, move "+s.Failed+" from status.failed to the status.pending list; if they are final, keep the mapping")
	}
}

// retryTimeColumn returns the column that holds the time of the next attempt, or "".
func (l *look) retryTimeColumn() string {
	if l.Table.NextAttempt != "" {
		return l.Table.NextAttempt
	}
	return l.columnFor(nextAttemptRole)
}

// retryScheduled reports whether all rows have been attempted and have a current retry time.
// Abandoned rows often keep their last retry time, so an old one is no evidence.
func (l *look) retryScheduled(rows rowSet) bool {
	column := l.retryTimeColumn()
	if column == "" || len(rows) == 0 || len(l.unattempted(rows)) > 0 {
		return false
	}
	recent := float64(time.Now().Add(-time.Hour).Unix())
	return !slices.ContainsFunc(rows, func(r sampleRow) bool {
		at, _ := r.seconds(column)
		return at < recent
	})
}

// proposePending considers the one status value that has no other meaning, and returns a comment
// for the pending line. It sets s.Pending only if the rows with that value look like a backlog.
func (l *look) proposePending(s *rowstore.Status, values []string, times []rowstore.Column) string {
	remaining := slices.DeleteFunc(slices.Clone(values), func(value string) bool {
		return value == s.Published || !mayBePending(value) || slices.Contains(l.Table.AlsoPending, value)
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
