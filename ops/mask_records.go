package ops

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// Audit entries and operations outlast their events, so they store errtext.Reference in
// place of an error. Earlier releases stored the text, so reads conceal it again.

// concealFilter replaces the error text in a filter.
func concealFilter(where string, conceal func(string) string) string {
	f, err := filter.Parse(where)
	if err != nil || !f.Has("error", "cause") {
		return where
	}
	return f.ConcealErrors(conceal).String()
}

func visibleFilter(ctx context.Context, where string) string {
	m := maskOf(ctx)
	f, err := filter.Parse(where)
	if err != nil || !m.hasRules() || !f.Has("error", "cause", "header") {
		return where
	}
	return f.ConcealErrors(m.concealer()).ConcealHeaders(m.hidesHeader).String()
}

// concealer returns the form in which a caller with rules sees the errors in records.
func (m Mask) concealer() func(string) string {
	if m.All {
		return errtext.Summary
	}
	return errtext.Reference
}

// pauseWithError matches the results of operationRun.pauseReason, up to their error.
var pauseWithError = regexp.MustCompile(`^(?:\d+ of .*? events failed; last error: |no released event finished in .*?\(row .*? is \w+: )`)

// concealPauseReason replaces the error in the reason for an automatic pause.
func concealPauseReason(reason string, conceal func(string) string) string {
	start := pauseWithError.FindString(reason)
	if start == "" {
		return reason
	}
	if strings.Contains(start, "(row ") {
		return start + conceal(strings.TrimSuffix(reason[len(start):], ")")) + ")"
	}
	return start + conceal(reason[len(start):])
}

// concealLabel replaces all of a failure group's label that can be an error. A single
// name, such as an event type, and a leading error class remain.
func concealLabel(label string, conceal func(string) string) string {
	if plainName.MatchString(label) {
		return label
	}
	class := leadingClass.FindString(label)
	return class + conceal(label[len(class):])
}

var (
	plainName    = regexp.MustCompile(`^[\w.-]*$`)
	leadingClass = regexp.MustCompile(`^[a-z_]+: `)
)

func visibleAuditEntry(ctx context.Context, e AuditEntry) AuditEntry {
	if m := maskOf(ctx); m.hasRules() {
		e.Filter, e.Reason = visibleFilter(ctx, e.Filter), concealPauseReason(e.Reason, m.concealer())
		if e.Action == noteAction {
			e.Detail = concealLabel(e.Detail, m.concealer())
		}
	}
	return e
}

func visibleStopReason(ctx context.Context, reason string) string {
	return concealPauseReason(reason, func(message string) string { return visibleError(ctx, message) })
}

// visibleReasons hides the details of schema errors, which have field names and map keys.
func visibleReasons(ctx context.Context, reasons []Tally) []Tally {
	fromSchema := func(t Tally) bool { return strings.HasPrefix(t.Name, "schema ") }
	if !maskOf(ctx).All || !slices.ContainsFunc(reasons, fromSchema) {
		return reasons
	}
	merged := tallies{counts: map[string]int64{}}
	for _, t := range reasons {
		if schema, _, ok := strings.Cut(t.Name, ": "); ok && fromSchema(t) {
			t.Name = schema + ": " + errtext.Masked
		}
		merged.counts[t.Name] += t.Events
	}
	return merged.sorted()
}

// runnerDetail matches the details of failed items that are not delivery errors.
var runnerDetail = regexp.MustCompile(`^(?:the event is [A-Z]+|the task is [A-Z][a-z]+|` + stillScheduled + `[a-z ,'_]+|` +
	`FAILED row \S+ blocks the key; [a-z ]+|the relay's match filtered the event out; [a-z ]+)$`)

func visibleDetail(ctx context.Context, i opsdb.Item) string {
	if detail := i.Detail.Visible(withoutMask(ctx)); i.State != opsdb.ItemFailed || runnerDetail.MatchString(detail) {
		return detail
	}
	return i.Detail.Visible(ctx)
}

// unmaskBatch restores the errors that the selection was matched without, because
// other callers read the items.
func (s *selector) unmaskBatch(ctx context.Context) error {
	if !maskOf(ctx).hasRules() || s.request.FromArchive {
		return nil
	}
	stored, err := s.ops.queries.entriesOf(withoutMask(ctx), convertAll(s.batch, func(e selectedEvent) string { return e.Row }))
	for i, e := range s.batch {
		s.batch[i].Message = stored[entryKey{e.Row, e.Destination}].Message
	}
	return wrap("read the selected events", err)
}
