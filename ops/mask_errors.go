package ops

import (
	"bytes"
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/ops/internal/untrusted"
	"github.com/outrider-dev/outrider/store"
)

type maskKey struct{}

// WithMask returns a context in which a Service applies m to payloads and headers, and to the
// errors, task results and receipts that can quote them. The Service masks such text as it
// reads it, so filters, groups and explanations use only the visible text. A search for a
// masked header's value fails with ErrRefused.
//
// With Mask.All, an error or result is reduced to its HTTP status or a known fault, such as
// "connection refused". With other rules, it loses its event's masked values, and an error
// that is stored without its event is reduced as with Mask.All.
func WithMask(ctx context.Context, m Mask) context.Context {
	return context.WithValue(untrusted.Restrict(ctx, m.hasRules()), maskKey{}, m)
}

func maskOf(ctx context.Context) Mask {
	m, _ := ctx.Value(maskKey{}).(Mask)
	return m
}

func withoutMask(ctx context.Context) context.Context { return WithMask(ctx, Mask{}) }

func (m Mask) hasRules() bool { return m.All || len(m.Fields)+len(m.Headers) > 0 }

// readsPayloads reports whether masking an error requires its event's content.
func (m Mask) readsPayloads() bool { return m.hasRules() && !m.All }

// visibleError masks an error whose event is not known.
func visibleError(ctx context.Context, message string) string {
	return untrusted.New(message).Visible(ctx)
}

// maskSamples masks the errors in relays' samples in place.
func maskSamples(ctx context.Context, samples []timeseries.Sample) {
	if !maskOf(ctx).hasRules() {
		return
	}
	for n, s := range samples {
		samples[n].Database.Error = errtext.Summary(s.Database.Error)
		for name, m := range s.Destinations {
			m.Breaker.Error = errtext.Summary(m.Breaker.Error)
			for i, f := range m.Failures {
				m.Failures[i].Error, m.Failures[i].Hint = errtext.Summary(f.Error), "" // a handler can write the hint
			}
			s.Destinations[name] = m
		}
	}
}

// hiddenText is a field of an entry that holds only the summary of text.
type hiddenText struct {
	field *string
	text  string
}

// quotingFields returns the fields of an entry that can quote its payload, each with its error class.
func quotingFields(e *store.Entry) map[*string]string {
	fields := map[*string]string{&e.Message: e.Class}
	if e.State == store.Published { // the reason is the task's result
		fields[&e.Reason] = e.Class
	}
	if e.Task != nil {
		for i, a := range e.Task.Errors {
			fields[&e.Task.Errors[i].Message] = a.Class
		}
		if e.Task.Snooze != nil {
			fields[&e.Task.Snooze.Message] = ""
		}
	}
	return fields
}

// maskEntries masks the errors and task results of entries in place.
func (m *maskedStore) maskEntries(ctx context.Context, entries []*store.Entry) error {
	if !maskOf(ctx).hasRules() {
		return nil
	}
	hidden := map[entryKey][]hiddenText{}
	var rows []string
	for _, e := range entries {
		for field, class := range quotingFields(e) {
			text, key := *field, entryKey{e.Row, e.Destination}
			// These errors quote another event, or a value that is missing from the event.
			foreign := strings.Contains(text, cause.LastError) || strings.Contains(text, errtext.ExpressionFailed) || errtext.IsDatabaseClass(class)
			if *field = errtext.Summary(text); *field != text && !foreign {
				hidden[key], rows = append(hidden[key], hiddenText{field, text}), append(rows, e.Row)
			}
			if awaitsDelivery(e.State) && e.Task == nil && cause.IsUnsent(text) {
				*field = "not sent" + cause.LastError + *field
			}
		}
	}
	if !maskOf(ctx).readsPayloads() {
		return nil
	}
	for chunk := range slices.Chunk(slices.Compact(rows), store.MaxRows) {
		if err := m.restoreTexts(ctx, chunk, hidden); err != nil {
			return wrap("read the events to mask their errors", err)
		}
	}
	return nil
}

// restoreTexts restores the texts of the rows whose sent content is known, without its masked values.
func (m *maskedStore) restoreTexts(ctx context.Context, rows []string, hidden map[entryKey][]hiddenText) error {
	mask := maskOf(ctx)
	for p := (store.ScanParams{Rows: rows, Limit: store.MaxRows, Content: store.WithPayload}); ; {
		page, err := m.SQLStore.Scan(ctx, p)
		if err != nil {
			return err
		}
		edited := m.editedEvents(ctx, convertAll(page.Events, func(e store.Scanned) string { return e.EventID }))
		for _, e := range page.Events {
			if e.Record == nil || e.Erased || edited[opsdb.ItemEventID(e.EventID)] {
				continue
			}
			for _, h := range hidden[entryKey{e.Row, e.Destination}] {
				if values, ok := mask.maskedValues(e.Record); ok {
					*h.field = errtext.Remove(h.text, append(values, mask.quotedFields(h.text)...))
				}
			}
		}
		if p.After = page.Next; p.After == "" {
			return nil
		}
	}
}

// editedEvents reports which events may have been sent with another payload than their own.
func (m *maskedStore) editedEvents(ctx context.Context, eventIDs []string) map[string]bool {
	edited := map[string]bool{}
	items, err := m.db.Items.Applied(ctx, m.table, eventIDs)
	if err != nil && !m.db.Operations.Missing(ctx) { // a role need not have access to the ops tables
		for _, id := range eventIDs {
			edited[opsdb.ItemEventID(id)] = true
		}
	}
	for _, i := range items {
		edited[i.EventID] = edited[i.EventID] || i.Edit != ""
	}
	return edited
}

// maskedValues returns what the rules hide in an event, or false if they hide its payload.
func (m Mask) maskedValues(r *outrider.Record) (values []string, ok bool) {
	for name, value := range r.Headers {
		if m.hidesHeader(name) {
			values = append(values, value)
		}
	}
	if len(m.Fields) == 0 || len(r.Payload) == 0 {
		return values, true
	}
	w := jsonMasker{in: bytes.TrimPrefix(r.Payload, []byte("\ufeff")), rules: convertAll(m.Fields, newFieldRule)}
	if m.Validate() != nil || !json.Valid(w.in) || w.run() != nil {
		return nil, false
	}
	for _, raw := range w.removed {
		values = append(values, scalarsOf(raw)...)
	}
	return values, true
}

// scalarsOf returns the strings and numbers in valid JSON.
func scalarsOf(raw json.RawMessage) (values []string) {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	for token, err := decoder.Token(); err == nil; token, err = decoder.Token() {
		switch value := token.(type) {
		case string:
			values = append(values, value)
		case json.Number:
			values = append(values, value.String())
		}
	}
	return values
}

// quotedField matches a JSON string field, also if it is escaped or truncated.
var quotedField = regexp.MustCompile(`"([^"\\]+)\\*"\s*:\s*\\*"([^"]*)`)

// quotedFields returns the values of masked fields in a response, which need not be the event's.
func (m Mask) quotedFields(message string) (values []string) {
	rules := convertAll(m.Fields, newFieldRule)
	for _, match := range quotedField.FindAllStringSubmatch(message, -1) {
		name := strings.ToLower(match[1])
		if slices.ContainsFunc(rules, func(r fieldRule) bool { return r.matches([]string{name}) }) {
			values = append(values, match[2])
		}
	}
	return values
}

func addressesOf(entries []store.Entry) []*store.Entry {
	addresses := make([]*store.Entry, len(entries))
	for i := range entries {
		addresses[i] = &entries[i]
	}
	return addresses
}
