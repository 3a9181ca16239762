package ops

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/ops/internal/timeseries"
	"github.com/outrider-dev/outrider/store"
)

type maskKey struct{}

// WithMask returns a context in which a Service applies m to the text of delivery
// errors, which can quote payloads and headers. The Service masks an error as it reads
// it, so filters, groups and explanations use only the visible text.
//
// With Mask.All, an error is reduced to its HTTP status or a known fault, such as
// "connection refused". With other rules, an event's error loses the event's masked
// values, and an error that is stored without its event is reduced as with Mask.All.
func WithMask(ctx context.Context, m Mask) context.Context {
	return context.WithValue(ctx, maskKey{}, m)
}

func maskOf(ctx context.Context) Mask {
	m, _ := ctx.Value(maskKey{}).(Mask)
	return m
}

func withoutMask(ctx context.Context) context.Context { return WithMask(ctx, Mask{}) }

func (m Mask) hasRules() bool { return m.All || len(m.Fields)+len(m.Headers) > 0 }

// readsPayloads reports whether masking an error requires its event's content.
func (m Mask) readsPayloads() bool { return m.hasRules() && !m.All }

// visibleError masks an error whose event is not known. All error text that does not
// come from Queries.scan or maskEntries must pass through it.
func visibleError(ctx context.Context, message string) string {
	if !maskOf(ctx).hasRules() {
		return message
	}
	return errtext.Summary(message)
}

// visibleRejection removes the database's text, which can quote the row, from a store.ErrRowRejected.
func visibleRejection(ctx context.Context, err error) error {
	if !errors.Is(err, store.ErrRowRejected) || !maskOf(ctx).hasRules() {
		return err
	}
	rows, _, found := strings.Cut(err.Error(), store.ErrRowRejected.Error()+": ")
	if !found {
		return err
	}
	return outrider.WithHint(fmt.Errorf("%s%w: %s", rows, store.ErrRowRejected, errtext.Masked), outrider.Hint(err))
}

// maskSamples masks the errors in relays' samples in place.
func maskSamples(ctx context.Context, samples []timeseries.Sample) {
	if !maskOf(ctx).hasRules() {
		return
	}
	for _, s := range samples {
		for name, m := range s.Destinations {
			m.Breaker.Error = errtext.Summary(m.Breaker.Error)
			for i, f := range m.Failures {
				m.Failures[i].Error, m.Failures[i].Hint = errtext.Summary(f.Error), "" // a handler can write the hint
			}
			s.Destinations[name] = m
		}
	}
}

// maskEntries masks the errors of entries in place.
func (q *Queries) maskEntries(ctx context.Context, entries []*store.Entry) error {
	m := maskOf(ctx)
	if !m.hasRules() {
		return nil
	}
	messages := map[entryKey]string{} // those that have more than their summary
	var rows []string
	for _, e := range entries {
		summary := errtext.Summary(e.Message)
		// These errors quote another event, or a value that is missing from the event.
		foreign := strings.Contains(e.Message, cause.LastError) || strings.Contains(e.Message, errtext.ExpressionFailed) ||
			errtext.IsDatabaseClass(e.Class)
		if summary != e.Message && !foreign {
			messages[entryKey{e.Row, e.Destination}], rows = e.Message, append(rows, e.Row)
		}
		e.Message = summary
	}
	if q.cfg.optional.scanner == nil || !m.readsPayloads() {
		return nil
	}
	visible := map[entryKey]string{}
	for chunk := range slices.Chunk(slices.Compact(rows), store.MaxRows) {
		if err := q.removeMaskedValues(ctx, chunk, messages, visible); err != nil {
			return wrap("read the events to mask their errors", err)
		}
	}
	for _, e := range entries {
		if text, ok := visible[entryKey{e.Row, e.Destination}]; ok {
			e.Message = text
		}
	}
	return nil
}

// removeMaskedValues adds to visible the messages of rows whose sent content is known.
func (q *Queries) removeMaskedValues(ctx context.Context, rows []string, messages, visible map[entryKey]string) error {
	m := maskOf(ctx)
	for p := (store.ScanParams{Rows: rows, Limit: store.MaxRows, Content: store.WithPayload}); ; {
		page, err := q.scan(withoutMask(ctx), p)
		if err != nil {
			return err
		}
		edited := q.editedEvents(ctx, convertAll(page.Events, func(e store.Scanned) string { return e.EventID }))
		for _, e := range page.Events {
			key := entryKey{e.Row, e.Destination}
			if messages[key] == "" || e.Record == nil || e.Erased || edited[opsdb.ItemEventID(e.EventID)] {
				continue
			}
			if values, ok := m.maskedValues(e.Record); ok {
				visible[key] = errtext.Remove(messages[key], append(values, m.quotedFields(messages[key])...))
			}
		}
		if p.After = page.Next; p.After == "" {
			return nil
		}
	}
}

// editedEvents reports which events may have been sent with another payload than their own.
func (q *Queries) editedEvents(ctx context.Context, eventIDs []string) map[string]bool {
	edited := map[string]bool{}
	items, err := q.db.AppliedItems(ctx, q.cfg.Table, eventIDs)
	if err != nil && !q.db.LacksOperations(ctx) { // a role need not have access to the ops tables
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
