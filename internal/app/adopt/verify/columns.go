package verify

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit/observed"
	"github.com/outrider-dev/outrider/rowstore"
)

// judgeColumns compares the columns that the publisher and a relay write when they mark a row.
func (e *evidence) judgeColumns(r *Report) {
	t := e.table
	if t.Delivered != "mark" {
		return
	}
	marked := filter(e.rows, func(h *history) bool { return h.is(observed.Delivered) })
	// Only these rows show what the publisher has changed.
	watched := filter(e.watched(), func(h *history) bool { return h.is(observed.Delivered) })
	if compared := filter(watched, func(h *history) bool { return h.origin != witness }); len(compared) >= enough {
		watched = compared
	}
	if len(marked) > 0 && len(watched) == 0 && !e.selects() {
		r.Notes = append(r.Notes, "No row was seen while it was pending, so columns that the mapping does not name were not compared.")
	}
	for _, c := range e.columns {
		changed := filter(watched, func(h *history) bool { return differs(h.pending, h.last, c.Name) })
		switch value, assigned := t.OnDelivery[c.Name]; {
		case assigned:
			e.judgeAssignment(r, c, value, marked)
		case c.Name == t.PublishedAt:
			e.judgePublishedAt(r, marked)
		case c.Name == t.Version, c.Name == t.Attempts && t.AttemptsCount == "claims":
			if len(changed) == 0 && len(watched) > 0 {
				r.add(true, watched, e.notWritten(c.Name, watched[0]))
			}
		case len(changed) == 0, c.Touched, c.Generated, slices.Contains([]string{e.statusColumn(), t.ClaimedBy, t.ClaimedAt, t.Result}, c.Name):
		case c.Is("time") && e.triggered:
			r.note("Column "+c.Name+" was not compared, because an update trigger may set it", len(changed))
		case 2*len(changed) <= len(watched): // a retry, or the application
			r.note("Column "+c.Name+", which the relay does not write on delivery, changed in some deliveries", len(changed))
		case e.suppliesEvent(c.Name):
			e.judgeOverwritten(r, c.Name, changed)
		default:
			r.add(len(changed) >= enough, changed, e.notMapped(c, changed))
		}
	}
}

// suppliesEvent reports whether a column identifies, orders or makes up the event, so that on_delivery cannot write it.
func (e *evidence) suppliesEvent(column string) bool {
	t, word := e.table, regexp.MustCompile(`(?i)(^|[^\w'.])(\w+\.)?`+regexp.QuoteMeta(column)+`($|[^\w'(])`)
	settings := []string{t.ID, t.EventID, t.Key, t.AggregateID, t.AggregateType, t.Type, t.Payload, t.ContentType, t.Headers, t.CreatedAt, t.Topic}
	return slices.ContainsFunc(append(settings, t.Order...), func(setting string) bool {
		expression, computed := rowstore.Expression(setting)
		return setting == column || computed && word.MatchString(expression)
	})
}

// judgeOverwritten reports such a column that the publisher changes on delivery.
func (e *evidence) judgeOverwritten(r *Report, column string, rows []*history) {
	switch {
	case column != e.table.Payload:
		r.note("The publisher overwrites "+column+" on delivery. The relay cannot, because the mapping reads the event from it; "+
			"if the change is needed, make it in a scheduled job", len(rows))
	case e.erasesPayloads:
		r.note("The publisher overwrites "+column+" on delivery. The relay erases it later, according to retention.payloads", len(rows))
	default:
		r.add(len(rows) >= enough, rows, Finding{Name: "payload-kept", What: "the publisher overwrites " + column + ", but the relay would keep it",
			Example: e.shown.assignment(rows[0].last, column), Key: "retention.payloads", Value: "1m",
			Advice: "set it on the source; retention then erases the payloads of delivered rows, which on_delivery cannot do"})
	}
}

// notMapped describes a column that only the publisher writes.
func (e *evidence) notMapped(c rowstore.Column, rows []*history) Finding {
	t, first := e.table, rows[0]
	f := Finding{Name: "column", What: "the publisher writes " + c.Name + ", but the relay would not", Key: "table.on_delivery",
		Example: c.Name + ": " + e.shown.value(first.pending, c.Name) + " -> " + e.shown.value(first.last, c.Name)}
	switch value := e.observedAssignment(c, rows); {
	case c.Name == t.Attempts && t.Status != nil && t.Status.Publishing != "":
		f.Key, f.Value = "table.attempts_count", "claims"
	case c.Is("time") && t.PublishedAt == "" && !slices.ContainsFunc(rows, func(h *history) bool { _, set := h.pending.Values[c.Name]; return set }):
		f.Key, f.Value = "table.published_at", c.Name
	case value != "":
		f.Value = "{" + c.Name + ": " + value + "}"
	}
	return f
}

// observedAssignment returns the on_delivery value that reproduces a column of some marked rows, or "".
func (e *evidence) observedAssignment(c rowstore.Column, rows []*history) string {
	all := func(holds func(*history) bool) bool { return len(filter(rows, holds)) == len(rows) }
	constant := valueOf(rows[0].last, c.Name)
	switch {
	case e.shown.hides(c.Name):
	case c.Is("number") && all(func(h *history) bool { return isIncrement(h, c.Name) }):
		return fmt.Sprintf("{sql: %q}", e.shown.identifier(c.Name)+" + 1")
	case c.Is("time") && e.currentTime(c) != "" && all(func(h *history) bool { offset, ok := clockOffset(h, c.Name); return ok && offset == 0 }):
		return fmt.Sprintf("{sql: %q}", e.currentTime(c))
	case len(constant) <= excerptLength && all(func(h *history) bool { return valueOf(h.last, c.Name) == constant }):
		return e.shown.yamlValues(c.Name, constant)[0]
	}
	return ""
}

func isIncrement(h *history, column string) bool {
	if h.pending == nil {
		return false
	}
	var before, after int64
	_, err := fmt.Sscan(h.pending.Values[column]+" "+h.last.Values[column], &before, &after)
	return err == nil && after == before+1
}

// notWritten describes a counter that only the relay would increment.
func (e *evidence) notWritten(column string, h *history) Finding {
	f := Finding{Name: "column", What: "the relay would increment " + column + ", but the publisher does not", Example: e.shown.assignment(h.last, column)}
	if f.Key, f.Advice = "table.version", "remove the key"; column != e.table.Version {
		f.Key, f.Value, f.Advice = "table.attempts_count", "failures", ""
	}
	return f
}

// judgeAssignment compares a column of on_delivery. The application can change it again after the
// publisher, so one row with the mapped value confirms it.
func (e *evidence) judgeAssignment(r *Report, c rowstore.Column, value string, marked []*history) {
	f := Finding{Name: "column", What: "the publisher writes another value to " + c.Name, Key: "table.on_delivery"}
	agrees := func(h *history) bool { return sameValue(value, valueOf(h.last, c.Name)) }
	if _, computed := rowstore.Expression(value); computed {
		marked = filter(marked, func(h *history) bool { return h.pending != nil })
		f.What = "the relay would write " + c.Name + ", but the publisher does not change it"
		// A time can be rounded to the second in which the row was inserted.
		agrees = func(h *history) bool {
			offset, isTime := clockOffset(h, c.Name)
			return differs(h.pending, h.last, c.Name) || isTime && offset == 0 && h.last.At.Sub(h.last.Times[c.Name]) < 2*time.Second
		}
		r.Notes = append(r.Notes, "For on_delivery."+c.Name+", the result of the expression was not compared, only whether the column changes.")
	}
	others := filter(marked, func(h *history) bool { return !agrees(h) })
	if len(others) < len(marked) || len(others) == 0 {
		r.note("Column "+c.Name+" differs from on_delivery in some delivered rows; the application may have changed it", len(others))
		return
	}
	f.Example = e.shown.assignment(others[0].last, c.Name)
	if !slices.ContainsFunc(others, func(h *history) bool { return h.pending == nil || differs(h.pending, h.last, c.Name) }) {
		f.Advice = "remove " + c.Name
	} else if observed := e.observedAssignment(c, others); observed != "" {
		f.Value = "{" + c.Name + ": " + observed + "}"
	}
	r.add(len(others) >= enough, others, f)
}
