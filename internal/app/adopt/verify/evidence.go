package verify

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit/observed"
	"github.com/outrider-dev/outrider/rowstore"
)

// enough is the number of rows that must show the same behavior before it is attributed to the
// publisher, instead of to a retry or to the application.
const enough = 3

// evidence is everything that was observed up to a moment.
type evidence struct {
	table   rowstore.Table
	columns []rowstore.Column
	shown   display

	patience time.Duration
	// serverOffset is that of the server's default time zone, in seconds east of UTC.
	serverOffset int64
	// triggered means that the table has an update trigger.
	triggered bool
	// captured means that the relay would capture the table's inserts, and change no row.
	captured bool
	// erasesPayloads and ignoreUnexplained are those of the Config.
	erasesPayloads, ignoreUnexplained bool
	// internal reports whether a row is a library's work for the application, such as a call of
	// an event listener. It can be nil.
	internal func(values map[string]string) bool

	now time.Time
	// internalRows is the number of such rows that the mapping excludes. They are not compared.
	internalRows int
	// rows are compared. all also has the witnesses.
	rows, all []*history
	// sequences has the sent rows of each key, in the order in which their messages arrived.
	sequences [][]*history
	// volatile has the columns that the relay writes, and those that were seen to change.
	volatile map[string]bool
}

// at returns the evidence of some rows at a moment.
func (e evidence) at(now time.Time, all []*history) *evidence {
	total := len(all)
	all = filter(all, func(h *history) bool {
		return e.internal == nil || len(h.last.Rejected) == 0 || !e.internal(h.last.Values)
	})
	e.internalRows = total - len(all)
	e.now, e.all, e.rows = now, all, filter(all, func(h *history) bool { return h.origin != witness })
	t := e.table
	e.volatile = map[string]bool{e.statusColumn(): true}
	for _, name := range []string{t.PublishedAt, t.Attempts, t.Error, t.Result, t.NextAttempt, t.ClaimedBy, t.ClaimedAt, t.Version} {
		e.volatile[name] = true
	}
	for name := range t.OnDelivery {
		e.volatile[name] = true
	}
	for _, h := range all {
		for _, before := range []*observed.Row{h.firstPending, h.aside, h.unfinished} {
			if before != nil && before != h.last {
				for _, name := range e.changes(before, h.last) {
					e.volatile[name] = true
				}
			}
		}
	}
	return &e
}

func (e *evidence) statusColumn() string {
	if e.table.Status == nil {
		return ""
	}
	return e.table.Status.Column
}

// selects reports whether the mapping can be wrong about which undelivered rows are pending.
func (e *evidence) selects() bool {
	t := e.table
	return t.Status != nil || t.Where != "" || t.ExpiresAt != "" || len(t.Except) > 0
}

// changes returns the columns that differ between two observations.
func (e *evidence) changes(before, after *observed.Row) (names []string) {
	for _, c := range e.columns {
		if differs(before, after, c.Name) {
			names = append(names, c.Name)
		}
	}
	return names
}

// idle returns how long a row has been unchanged.
func (e *evidence) idle(h *history) time.Duration { return e.now.Sub(h.changed) }

// finished reports whether the publisher has processed a row. A deleted row that the mapping
// excludes may have been removed by a cleanup job.
func (e *evidence) finished(h *history) bool {
	return h.sent || h.is(observed.Delivered) || h.deleted && (h.pending != nil || h.last.State == observed.Claimed)
}

func (e *evidence) counts() (c Counts) {
	for _, h := range e.rows {
		if h.sent {
			c.Messages++
		}
		switch {
		case e.finished(h):
			c.Finished++
			if h.pending != nil {
				c.SeenPending++
			}
		case h.deleted, h.is(observed.Excluded), h.is(observed.Unrecognized):
			c.LeftAlone++
		default:
			c.Unfinished++
		}
	}
	return c
}

// watched returns the finished rows that were seen while they were pending.
func (e *evidence) watched() []*history {
	return filter(e.all, func(h *history) bool { return h.pending != nil && e.finished(h) })
}

// settled reports whether more time would add nothing to what is known about the rows.
func (e *evidence) settled() bool {
	limit := e.longestExpectedWait()
	return !slices.ContainsFunc(e.rows, func(h *history) bool {
		switch {
		case h.closed():
			return false
		case h.is(observed.Failed), h.retried:
			return e.now.Sub(h.found) < e.patience
		}
		return e.idle(h) < limit
	})
}

// longestExpectedWait returns how long a row can stay due before that needs an explanation.
func (e *evidence) longestExpectedWait() time.Duration {
	limit := e.patience
	for _, h := range e.all {
		if h.closed() {
			limit = max(limit, 2*h.waited)
		}
	}
	return limit
}

// judgeRows compares the rows and the written columns.
func (e *evidence) judgeRows(r *Report) {
	r.Counts = e.counts()
	e.judgeOrder(r)
	r.note("Not compared, because the row belongs to a listener of the application and the mapping leaves it alone", e.internalRows)
	if !e.judgeCompletion(r) {
		e.judgePassedOver(r)
	}
	e.judgeDelay(r)
	e.judgeMinAge(r)
	e.judgeExcluded(r)
	e.judgeColumns(r)
	e.judgeClock(r)
	e.judgeNextAttempt(r)
}
