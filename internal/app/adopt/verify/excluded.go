package verify

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit/observed"
)

// clockSkew is the tolerated difference between the clocks of the publisher and the database.
const clockSkew = 5 * time.Second

// exclusion is the reason why a relay would not have sent a row.
type exclusion struct {
	key, column string
	// text is the filter, or the status value.
	text string
	// transient means that the reason can have ended unobserved before the publisher took the row.
	transient bool
}

// judgeExcluded reports the rows that the publisher sends, but a relay would not.
func (e *evidence) judgeExcluded(r *Report) {
	finished := filter(e.rows, func(h *history) bool {
		return h.closed() && (h.sent || !h.deleted || !h.searched && e.table.Delivered == "delete")
	})
	reasons, byReason := groups(finished, e.exclusionOf)
	for _, reason := range reasons {
		rows := byReason[reason]
		f := Finding{Name: "not-selected", What: "the publisher sends rows that the mapping would not send", Key: reason.key,
			Example: e.shown.assignment(rows[0].before(), reason.column)}
		established := slices.ContainsFunc(rows, func(h *history) bool { return h.sent })
		switch {
		case established:
		case rows[0].searched && reason.key == "table.expires_at":
			r.note("The publisher marks expired rows without sending them, and the relay would leave them unchanged", len(rows))
			continue
		case rows[0].searched && !reason.transient && (reason.key == "table.where" || reason.key == "table.except"):
			r.note("The publisher finishes rows that "+reason.key+" excludes, and no message was found for them, such as row "+rows[0].id+
				". The relay would leave them pending, so another program must continue to process them", len(rows))
			continue
		default: // a cleanup job also deletes rows
			f.What = "the publisher finishes rows that the mapping would leave alone"
			established = slices.ContainsFunc(rows, func(h *history) bool { return !h.deleted })
		}
		switch reason.key {
		case "table.where", "table.except":
			f.Advice = "remove or change " + reason.text
			established = established && (reason.transient || e.isStable(reason, rows))
		case "table.status.pending":
			f.Value = "[" + strings.Join(e.shown.yamlValues(reason.column, append(e.pendingValues(), reason.text)...), ", ") + "]"
			f.Advice = "if the publisher sets this status while it sends, map it as status.publishing instead"
			f.advise(e.freeStatus(reason.text))
		case "table.status.failed":
			f.Advice = "if the publisher retries these rows, move the value to the status.pending list"
			if e.table.Workers {
				f.advise("also set status.failed to another value, because workers need one")
			}
		default:
			f.Advice = e.misreadAdvice(reason.column)
			if reason.key == "table.available_at" {
				f.advise("if other rows wait for that time, test it in table.where instead; adopt offers a condition for a placeholder date")
			}
		}
		if reason.transient {
			if e.isPassage(reason) {
				r.note("Not compared, because the row may have been pending between two reads", len(rows))
				continue
			}
			established = established && e.wouldHaveSeenPending(rows, finished)
		}
		r.add(established, rows, f)
	}
}

// before returns the last observation of a row before it was marked, or else the marked row.
func (h *history) before() *observed.Row {
	if h.unfinished != nil {
		return h.unfinished
	}
	return h.last
}

func (e *evidence) pendingValues() []string {
	return append([]string{e.table.Status.Pending}, e.table.AlsoPending...)
}

// freeStatus returns the change that lets a status value take another meaning, or "" if it has none yet.
func (e *evidence) freeStatus(value string) string {
	s, is := e.table.Status, func(mapped string) bool { return mapped != "" && sameValue(mapped, value) }
	switch {
	case slices.ContainsFunc(e.table.IgnoreStatus, is):
		return "also remove the value from ignore_status"
	case is(s.Publishing):
		return "also set status.publishing to another value"
	case is(s.Failed):
		return "also set status.failed to another value"
	case is(s.Discarded) && !is(s.Published):
		return "also remove status.discarded"
	}
	return ""
}

// exclusionOf returns the reason why a relay would not have sent a finished row, or the zero value.
func (e *evidence) exclusionOf(h *history) exclusion {
	t, before := e.table, h.before()
	if at, ok := before.Times[t.AvailableAt]; ok && !e.volatile[t.AvailableAt] && at.After(h.last.At.Add(clockSkew)) {
		return exclusion{key: "table.available_at", column: t.AvailableAt}
	}
	if before.State == observed.Failed && !h.deleted {
		return exclusion{key: "table.status.failed", column: e.statusColumn(), transient: true}
	}
	if h.pending != nil {
		return exclusion{}
	}
	// A new row can have waited for a slow query before it was found.
	if at, ok := before.Times[t.ExpiresAt]; ok && !e.volatile[t.ExpiresAt] && at.Before(before.At.Add(-max(clockSkew, e.patience))) {
		return exclusion{key: "table.expires_at", column: t.ExpiresAt}
	}
	for _, f := range before.Rejected {
		if reason := e.filterExclusion(f); !reason.transient {
			return reason
		}
	}
	if h.unfinished == nil || before.State == observed.Claimed || before.State == observed.Failed {
		return exclusion{}
	}
	return e.transientExclusion(before)
}

func (e *evidence) filterExclusion(f observed.Filter) exclusion {
	reason := exclusion{key: "table." + f.Key, text: f.Text, transient: slices.ContainsFunc(f.Columns, func(name string) bool { return e.volatile[name] })}
	if len(f.Columns) > 0 {
		reason.column = f.Columns[0]
	}
	return reason
}

// transientExclusion returns the status, the filter or the deadline that keeps an unfinished row from being pending.
func (e *evidence) transientExclusion(o *observed.Row) exclusion {
	column := e.statusColumn()
	if status := valueOf(o, column); column != "" && !slices.ContainsFunc(e.pendingValues(), func(v string) bool { return sameValue(v, status) }) {
		return exclusion{key: "table.status.pending", column: column, text: status, transient: true}
	}
	if len(o.Rejected) > 0 {
		return e.filterExclusion(o.Rejected[0])
	}
	if at, ok := o.Times[e.table.ExpiresAt]; ok && !at.After(o.At) {
		return exclusion{key: "table.expires_at", column: e.table.ExpiresAt, transient: true}
	}
	return exclusion{}
}

// isStable reports whether the publisher is known not to make rows fail a filter as it finishes them.
func (e *evidence) isStable(reason exclusion, rows []*history) bool {
	rejected := func(f observed.Filter) bool { return f.Text == reason.text }
	return slices.ContainsFunc(rows, func(h *history) bool { return h.unfinished != nil }) ||
		slices.ContainsFunc(e.all, func(h *history) bool {
			return h.is(observed.Delivered) && !slices.ContainsFunc(h.last.Rejected, rejected)
		})
}

// isPassage reports whether a row was seen both pending and excluded for a reason. Such a state is
// a draft, a claim or a pause before a retry.
func (e *evidence) isPassage(reason exclusion) bool {
	return slices.ContainsFunc(e.all, func(h *history) bool {
		if reason.key == "table.status.failed" {
			return h.requeued
		}
		return h.pending != nil && h.aside != nil && e.transientExclusion(h.aside) == reason
	})
}

// wouldHaveSeenPending reports whether it is implausible that some rows were all pending between
// two reads, given how many of the other finished rows were seen pending.
func (e *evidence) wouldHaveSeenPending(rows, finished []*history) bool {
	seen := len(filter(finished, func(h *history) bool { return h.pending != nil && !slices.Contains(rows, h) }))
	missed := 1 - float64(seen)/float64(len(finished)-len(rows)+1)
	return len(rows) >= enough && math.Pow(missed, float64(len(rows))) < 0.001
}

// valueOf returns the value of a column as a mapping writes it.
func valueOf(o *observed.Row, column string) string {
	if value, ok := o.Values[column]; ok {
		return value
	}
	return "NULL"
}

// sameValue reports whether a constant of a mapping is the value of a column.
func sameValue(constant, value string) bool {
	number := map[string]string{"true": "1", "false": "0"}
	return constant == value || number[constant] != "" && number[constant] == value || number[value] != "" && number[value] == constant
}
