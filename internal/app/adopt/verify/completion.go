package verify

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/storekit/observed"
)

// judgeCompletion compares how the publisher and a relay record a delivery. It reports whether the
// mapping takes the publisher's finished rows for pending ones.
func (e *evidence) judgeCompletion(r *Report) (resends bool) {
	t := e.table
	marked := filter(e.rows, func(h *history) bool { return h.is(observed.Delivered) })
	deleted := filter(e.rows, func(h *history) bool { return h.deleted && e.finished(h) })
	kept := filter(e.rows, func(h *history) bool { return !h.deleted && e.idle(h) >= e.patience })
	switch {
	case t.Delivered == "delete" && len(marked) > 0 && len(deleted) == 0:
		r.add(true, marked, Finding{Name: "marked", What: "the publisher marks rows, but the relay would delete them", Key: "table.delivered", Value: "mark"})
	case t.Delivered != "delete" && len(deleted) > 0 && len(marked) == 0 && !e.captured:
		r.add(len(deleted) >= enough, deleted, Finding{Name: "deleted", What: "the publisher deletes rows, but the relay would keep them", Key: "table.delivered", Value: "delete"})
	case t.Delivered == "mark":
		r.note("Deleted before the written columns could be read", len(deleted))
	}

	// The publisher has sent or updated these rows, and the mapping does not call them delivered.
	updated := func(h *history) bool { return h.pending != nil && len(e.changes(h.firstPending, h.last)) > 0 }
	unmarked := filter(kept, func(h *history) bool {
		if t.Delivered == "note" {
			return updated(h) && (h.sent || !h.searched)
		}
		return !h.closed() && (h.sent || updated(h) && !h.is(observed.Failed) && !e.onlyAttempted(h))
	})
	if len(marked)+len(deleted) > 0 {
		r.note("Not compared, because the row has a state that the mapping does not call delivered",
			len(filter(unmarked, func(h *history) bool { return !isPending(h.last) })))
		return false
	}
	if len(unmarked) == 0 {
		return false
	}
	if i := slices.IndexFunc(unmarked, updated); i > 0 {
		unmarked[0], unmarked[i] = unmarked[i], unmarked[0]
	}
	// Without a message, an update can also record a failure.
	r.add(slices.ContainsFunc(unmarked, func(h *history) bool { return h.sent }), unmarked, e.unmarkedFinding(unmarked[0]))
	return isPending(unmarked[0].last)
}

// unmarkedFinding describes a row that the publisher has finished in a way that the mapping does not name.
func (e *evidence) unmarkedFinding(h *history) Finding {
	f := Finding{Name: "delivery-mark", What: "the publisher records delivery differently", Key: "table.status",
		Advice: "map the column that records delivery as status or published_at, with delivered: mark"}
	if column := e.statusColumn(); column != "" && e.transientExclusion(h.last).key == "table.status.pending" {
		f.Key, f.Value, f.Advice = "table.status.published", e.shown.yamlValues(column, valueOf(h.last, column))[0], ""
		if f.Example = e.shown.assignment(h.last, column); e.table.Delivered == "delete" {
			f.Advice = "also set delivered: mark"
		}
		f.advise(e.freeStatus(valueOf(h.last, column)))
		return f
	}
	var written []string
	if h.pending != nil {
		for _, name := range e.changes(h.firstPending, h.last) {
			written = append(written, e.shown.assignment(h.last, name))
		}
	}
	if f.Example = strings.Join(written, ", "); f.Example == "" {
		f.Example = "sent, but not delivered according to the mapping"
	}
	return f
}
