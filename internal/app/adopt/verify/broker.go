package verify

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/text/errtext"
)

// compareMessages searches the broker for the messages of the rows, and records which were sent.
// It also searches for unfinished rows, because the mapping can be wrong about them.
func (e *evidence) compareMessages(ctx context.Context, c *messages.Comparison, r *Report) error {
	byID, rewritten := map[string]*history{}, e.rewritesContent()
	skipped := 0
	for _, first := range []bool{true, false} { // finished rows take precedence
		for _, h := range filter(e.rows, func(h *history) bool { return e.finished(h) == first }) {
			row := messages.Row{Record: h.content.Record, Columns: h.before().Values, Optional: !e.expectsMessage(h),
				Unfinished: !h.closed() && e.table.Delivered != "note"}
			h.searched = !h.content.Large && h.content.Err == nil && (h.unfinished != nil || !rewritten) && c.Add(row)
			if byID[h.id] = h; first && !h.searched {
				skipped++
			}
		}
	}
	if e.shown.masks() {
		c.OmitConstants()
	}
	result, err := c.Compare(ctx)
	if err != nil {
		return err
	}
	for _, id := range result.Found {
		byID[id].sent = true
	}
	for _, ids := range result.Sequences {
		rows := make([]*history, len(ids))
		for i, id := range ids {
			rows[i] = byID[id]
		}
		e.sequences = append(e.sequences, rows)
	}
	r.note("The relay would finish rows without sending them, because match excludes them. If the publisher does other work for them, exclude them with table.where instead",
		len(filter(e.rows, func(h *history) bool {
			return !h.sent && (h.pending != nil || e.expectsMessage(h)) && h.content.Err == nil && c.Excludes(&h.content.Record)
		})))
	for _, d := range result.Differences {
		// A publisher that leaves no trace in the table may not have reached the rows yet.
		r.add(d.Kind != messages.Missing || e.table.Delivered != "note", nil, e.shown.difference(d))
	}
	e.judgeUnexplained(r, &result, skipped)
	r.note("Some messages have the same body and no event ID, so a key or header that belongs to another row would not be noticed", result.Ambiguous)
	r.note("The message was not compared, because the row is too large, is unreadable or was read only after the publisher changed it", skipped)
	r.note("No message was found for some rows that existed at the start; it can precede the start",
		len(filter(e.rows, func(h *history) bool {
			return h.origin == existing && h.pending == nil && h.searched && !h.sent && e.finished(h)
		})))
	if len(result.AddedHeaders) > 0 {
		r.Notes = append(r.Notes, "Outrider adds these headers: "+strings.Join(result.AddedHeaders, ", ")+".")
	}
	if len(result.IgnoredHeaders) > 0 {
		r.Notes = append(r.Notes, "These headers were not compared: "+strings.Join(result.IgnoredHeaders, ", ")+".")
	}
	for _, note := range result.Notes {
		if e.shown.secrets.appearIn(note) {
			note = "The search of a target was incomplete: " + errtext.Masked + "."
		}
		r.Notes = append(r.Notes, note)
	}
	return nil
}

// expectsMessage reports whether a relay would have sent a row, and the publisher should have done
// so since the start.
func (e *evidence) expectsMessage(h *history) bool {
	if e.table.Delivered == "note" {
		return h.pending != nil && (h.deleted || e.idle(h) >= e.patience)
	}
	// Unless the publisher deletes rows, the application or a cleanup job has deleted this one.
	recorded := !h.deleted || e.table.Delivered == "delete"
	return (h.origin == created || h.pending != nil) && recorded && e.finished(h) && e.exclusionOf(h) == exclusion{}
}

// rewritesContent reports whether the publisher changes a column of the message as it marks a row.
func (e *evidence) rewritesContent() bool {
	t := e.table
	settings := slices.Concat([]string{t.Payload, t.Headers, t.Key, t.Topic, t.Type}, t.HeaderColumns)
	return slices.ContainsFunc(e.watched(), func(h *history) bool {
		return slices.ContainsFunc(e.changes(h.pending, h.last), func(column string) bool {
			return slices.ContainsFunc(settings, func(setting string) bool { return reads(setting, column) })
		})
	})
}

// failedKey matches the key of the mapping with which the error of an expression begins.
var failedKey = regexp.MustCompile(`^([a-z_]+)[^:]*: (` + errtext.ExpressionFailed + `|` + errtext.ExpressionNull + `)`)

// judgeUnreadable reports the finished rows that a relay would mark as FAILED.
func (e *evidence) judgeUnreadable(r *Report) {
	rows := filter(e.rows, func(h *history) bool { return h.content.Err != nil && e.finished(h) && e.exclusionOf(h) == exclusion{} })
	if len(rows) == 0 {
		return
	}
	f := Finding{Name: "unreadable", What: "the relay could not read rows that the publisher finishes", Example: rows[0].content.Err.Error(),
		Key: "table", Advice: "map a column or an expression that has a valid value in these rows"}
	if match := failedKey.FindStringSubmatch(f.Example); match != nil {
		f.Key, f.Advice = "table."+match[1], "make the expression return a value for these rows too, for example with case or coalesce"
	}
	if e.shown.masks() { // the database quotes values in its errors
		f.Example = errtext.Summary(f.Example)
	}
	r.add(true, rows, f)
}

var messageFindings = map[messages.Kind]string{
	messages.Unsendable: "the relay could not send rows that the publisher finishes",
	messages.Filtered:   "the publisher sends rows that match excludes",
	messages.Missing:    "no message was found",
	messages.Target:     "the target differs",
	messages.Partition:  "the partition differs",
	messages.Key:        "the key differs",
	messages.Body:       "the body differs",
	messages.BodyBytes:  "the formatting of the body differs",
}

// difference converts a difference between messages, and masks its values.
func (d display) difference(m messages.Difference) Finding {
	f := Finding{Name: string(m.Kind), What: cmp.Or(messageFindings[m.Kind], "the header "+m.Header+" differs"), Rows: m.Rows, Row: m.Row,
		Example: "mapping " + m.Mapping + ", publisher " + m.Publisher, Key: m.Fix.Key, Value: m.Fix.Value, Advice: m.Fix.Advice}
	if !d.masks() {
		return f
	}
	// The publisher can put a masked value into any part of a message, in any encoding.
	switch m.Kind {
	case messages.Key, messages.Body, messages.BodyBytes, messages.Header:
		f.Example = errtext.Masked
	case messages.Partition:
	default:
		f.Example = "mapping " + d.name(m.Mapping) + ", publisher " + d.name(m.Publisher)
	}
	if d.secrets.appearIn(f.Value) {
		f.Value = ""
	}
	if d.secrets.appearIn(m.Header) {
		f.What, f.Advice = "the header "+errtext.Masked+" differs", ""
	}
	if m.Kind == messages.Unsendable { // the errors of validation and routing quote the event
		f.Advice = ""
	}
	return f
}
