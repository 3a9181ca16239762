package verify

import (
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit/observed"
)

// judgePassedOver reports the rows that a relay would send, but that the publisher leaves pending.
// A backlog or a slow poller also leaves rows pending, but does not finish later rows much sooner.
func (e *evidence) judgePassedOver(r *Report) {
	var latest time.Time // when the newest finished row was found
	for _, h := range e.all {
		if h.origin != existing && e.closedByPublisher(h) && h.found.After(latest) {
			latest = h.found
		}
	}
	limit, blocked := e.longestExpectedWait(), map[string]bool{}
	var passed, doubtful, retrying []*history
	attempted := e.attempted()
	for _, h := range e.rows {
		if h.closed() || h.sent && e.table.Delivered == "note" {
			continue
		}
		key, overtaken := h.content.Record.Key, latest.After(h.changed)
		switch {
		case !h.is(observed.Due):
		case attempted(h): // the publisher's retry delay is unknown
			retrying = append(retrying, h)
		case overtaken && e.idle(h) >= limit && !h.retried && !blocked[key]:
			passed = append(passed, h)
		case e.idle(h) >= e.patience, overtaken && e.idle(h) >= time.Second && !h.retried:
			doubtful = append(doubtful, h)
		}
		if key != "" && (h.retried || attempted(h) || h.is(observed.Later) || h.is(observed.Claimed)) {
			blocked[key] = true
		}
	}
	r.note("Not compared, because the row was attempted before, and may be waiting for a retry. Outrider would send it, even if the publisher has given up", len(retrying))
	separators := e.separators(filter(e.all, e.closedByPublisher))
	for {
		best, rows := bestSeparator(separators, passed)
		established := len(rows) > 0
		if len(rows) == 0 {
			best, rows = bestSeparator(separators, doubtful)
		}
		if len(rows) == 0 {
			break
		}
		f := Finding{Name: "passed-over", What: "the mapping would send rows that the publisher passes over",
			Example: e.shown.assignment(rows[0].last, best.column), Key: best.key, Value: best.value}
		if !established {
			f.What, f.Advice = "the mapping would send rows that the publisher may be passing over", "if it sends these rows later, increase --patience"
		}
		if best.key == "table.where" && e.table.Where != "" {
			f.advise("add it to the present condition")
		}
		r.add(established, rows, f)
		passed = filter(passed, func(h *history) bool { return !best.excludes(h.last) })
		doubtful = filter(doubtful, func(h *history) bool { return !best.excludes(h.last) })
	}
	if len(passed) > 0 {
		r.add(false, passed, Finding{Name: "passed-over", What: "the publisher finished later rows, but not these, which the mapping would send",
			Example: "pending for " + e.idle(passed[0]).Round(time.Second).String(), Key: "table.where",
			Advice: "add the condition of the publisher's query; if it sends these rows later, increase --patience"})
	}
	if len(doubtful) > 0 {
		r.add(false, doubtful, Finding{Name: "still-pending", What: "the publisher has not finished rows that the mapping would send",
			Example: "pending for " + e.idle(doubtful[0]).Round(time.Second).String(), Key: "table.where",
			Advice: "if the publisher is slow, stopped or behind, increase --patience or run again later"})
	}
}

// closedByPublisher reports whether a row is finished, and the table shows that if it can.
func (e *evidence) closedByPublisher(h *history) bool {
	return e.finished(h) && (h.closed() || e.table.Delivered == "note")
}

// judgeDelay reports a publisher that leaves every row pending for some time.
func (e *evidence) judgeDelay(r *Report) {
	rows := filter(e.rows, func(h *history) bool { return h.origin == created && h.closed() && e.finished(h) })
	if len(rows) < 3*enough {
		return
	}
	slices.SortStableFunc(rows, func(a, b *history) int { return a.changed.Compare(b.changed) })
	shortest := func(rows []*history) time.Duration {
		return slices.MinFunc(rows, func(a, b *history) int { return int(a.waited - b.waited) }).waited
	}
	delay := shortest(rows)
	if delay < time.Second {
		return
	}
	// The wait in a backlog grows or shrinks. A slow poller finishes nothing while its last rows wait.
	half := len(rows) / 2
	steady := max(shortest(rows[:half]), shortest(rows[half:])) < delay+delay/5
	skipped := filter(rows, func(h *history) bool {
		return slices.ContainsFunc(e.all, func(other *history) bool {
			before := h.changed.Sub(other.changed)
			return other.closed() && before > delay/4 && before < delay*3/4
		})
	})
	age := (e.table.MinAge + delay).Round(time.Second)
	if !steady || len(skipped) < half {
		r.Notes = append(r.Notes, fmt.Sprintf("The publisher finished no row within %s. If it ignores young rows, set table.min_age.", delay.Round(100*time.Millisecond)))
		return
	}
	f := Finding{Name: "delayed", What: "the publisher finishes only rows of a minimum age, or has a constant backlog",
		Example: "finished " + rows[0].waited.Round(100*time.Millisecond).String() + " after it was due", Key: "table.min_age", Value: age.String()}
	if e.table.CreatedAt == "" {
		f.advise("also map table.created_at")
	}
	r.add(false, rows, f)
}
