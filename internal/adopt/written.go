package adopt

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// takeWritten maps the first candidate for a role that the relay writes, unless the column may
// hold application data. Omitting such a role is safe: the relay uses its own tables instead.
func (l *look) takeWritten(to *string, key, why string, r role, fits func(rowstore.Column) bool) *rowstore.Column {
	for c := l.pick(r, ofType(fits)); c != nil; c = l.pick(r, ofType(fits)) {
		reason := l.applicationData(key, *c)
		if reason == "" {
			reason = l.missingEvidence(key, *c)
		}
		if reason == "" {
			*to = c.Name
			l.note(key, c.Name, why)
			return c
		}
		l.omit(key, c.Name, reason)
	}
	return nil
}

func (l *look) omit(role, column, reason string) {
	l.Notes = append(l.Notes, fmt.Sprintf("Column %s is not mapped as %s: %s. Map it only if the relay may overwrite it.", column, role, reason))
}

// applicationData returns evidence that a column holds application data, or "".
func (l *look) applicationData(role string, c rowstore.Column) string {
	name := plain(c.Name)
	switch role {
	case "version":
		if reason := l.numbersEvents(c.Name); reason != "" {
			return reason
		}
	case "attempts":
		if value := l.defaultWord(c.Name); value != "" && value != "0" {
			return "it starts at " + value + " instead of 0"
		}
	case "published_at", "claimed_by", "claimed_at", "error":
		// A publisher may leave its lock or its last error in a row that it has requeued.
		if strings.HasPrefix(name, "locked") || strings.HasPrefix(name, "last") {
			break
		}
		// The relay itself leaves an error without an attempt, after a retry or during an outage.
		if l.given && role == "error" && strings.Contains(name, "err") {
			break
		}
		if l.unattempted(l.pendingRows()).countSet(c.Name) > 0 {
			return "it is already set in pending rows with no recorded attempt"
		}
	}
	for _, x := range l.indexes {
		if role != "published_at" && x.unique && slices.Contains(x.columns, c.Name) && !slices.Contains(x.columns, l.Table.ID) {
			return "it is part of the unique index " + x.String()
		}
	}
	return ""
}

// missingEvidence returns why a candidate cannot be confirmed for a role, or "".
func (l *look) missingEvidence(role string, c rowstore.Column) string {
	name := plain(c.Name)
	switch role {
	case "version":
		if !l.isOptimisticLock(c) {
			return "nothing shows that it is an optimistic lock"
		}
	case "attempts":
		pending := l.pendingRows()
		if len(pending) > 0 && l.sampled.countSet(c.Name) == len(l.sampled) && l.columnFor(errorRole)+l.columnFor(nextAttemptRole) == "" {
			return "it is 0 in no row, and no other column records failures"
		}
	case "error":
		if isJSON(c) {
			return "its type is JSON, and the relay writes plain text"
		}
	case "claimed_by", "claimed_at":
		if !l.recordsClaim(c, l.Table.Status) {
			return "nothing shows that a publisher sets it when it claims a row"
		}
	case "published_at":
		if reason := l.notDeliveryTime(c); reason != "" {
			return reason
		}
		if delivered := l.deliveredRows(); known(l.columns).status == nil && !publishName.MatchString(name) && delivered.countSet(c.Name) < len(delivered) {
			return "it is NULL in some delivered rows"
		}
	}
	return ""
}

var claimName = regexp.MustCompile(`lock|lease|claim|attempted|processing`)

// recordsClaim reports whether a column holds the owner or the time of a publisher's claim.
func (l *look) recordsClaim(c rowstore.Column, s *rowstore.Status) bool {
	name := plain(c.Name)
	pending := l.unattempted(l.rowsWithStatus(s.Column, s.Pending))
	switch {
	case strings.HasPrefix(name, "locked"):
		return true
	case pending.countSet(c.Name) > 0:
		return false
	case !claimName.MatchString(name): // also common in application data
		claimed := slices.Concat(l.rowsWithStatus(s.Column, s.Publishing), l.rowsWithStatus(s.Column, s.Published))
		return (s.Publishing != "" || l.marksClaims()) && len(pending) > 0 && claimed.countSet(c.Name) > 0
	}
	return c.Null
}

// isOptimisticLock reports whether a column counts the updates of its own row.
func (l *look) isOptimisticLock(c rowstore.Column) bool {
	if known(l.columns).lock == plain(c.Name) {
		return true
	}
	if pending := l.unattempted(l.pendingRows()); len(pending) > 0 {
		initial, high := pending.bounds(c.Name)
		if initial != high || initial > 1 {
			return false
		}
		if delivered := l.deliveredRows(); len(delivered) > 0 {
			low, _ := delivered.bounds(c.Name)
			if low <= initial {
				return false
			}
			// Rows with the same history have the same value.
			if initial == 0 && len(delivered.groupBy(c.Name)) < len(delivered) {
				return true
			}
		}
	}
	if strings.Contains(plain(c.Name), "lock") {
		return true
	}
	// With one task per aggregate and no payload, there is no event or schema to number.
	return l.holdsTasks() && l.column(l.Table.AggregateID).Unique
}

// findApplicationData checks the written columns of a configured mapping.
func (l *look) findApplicationData() {
	t := &l.Table
	for _, x := range []struct{ role, column string }{
		{"published_at", t.PublishedAt}, {"attempts", t.Attempts}, {"error", t.Error}, {"next_attempt", t.NextAttempt},
		{"claimed_by", t.ClaimedBy}, {"claimed_at", t.ClaimedAt}, {"version", t.Version},
	} {
		if !l.given || x.column == "" {
			continue
		}
		if reason := l.applicationData(x.role, l.column(x.column)); reason != "" {
			l.found("application-data", "the relay overwrites column "+x.column+", which appears to hold application data", reason,
				"remove "+x.role+" from the mapping, unless the column only tracks delivery")
		}
	}
}
