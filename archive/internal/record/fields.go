package record

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// Fields are the parts of an event that both formats store alike: all except the
// payload and the times. ID must stay first; a table archive reads it from the start of each line.
type Fields struct {
	ID             string                    `json:"id" parquet:"id"`
	Row            string                    `json:"row_id" parquet:"row_id"`
	AggregateType  string                    `json:"aggregate_type" parquet:"aggregate_type"`
	AggregateID    string                    `json:"aggregate_id" parquet:"aggregate_id"`
	Type           string                    `json:"type" parquet:"type"`
	Key            string                    `json:"key,omitempty" parquet:"key"`
	Unordered      bool                      `json:"unordered,omitempty" parquet:"unordered"`
	ContentType    string                    `json:"content_type,omitempty" parquet:"content_type"`
	Traceparent    string                    `json:"traceparent,omitempty" parquet:"traceparent"`
	Headers        map[string]string         `json:"headers,omitempty" parquet:"headers"`
	States         map[string]string         `json:"states,omitempty" parquet:"states"`
	Deliveries     map[string]store.Delivery `json:"deliveries,omitempty" parquet:"deliveries"`
	Columns        map[string]*string        `json:"columns,omitempty" parquet:"columns"`
	Lane           int64                     `json:"lane,omitempty" parquet:"lane"`
	SequencePage   int64                     `json:"sequence_page,omitempty" parquet:"sequence_page"`
	SequencePos    int64                     `json:"sequence_pos,omitempty" parquet:"sequence_pos"`
	Attempts       int64                     `json:"attempts,omitempty" parquet:"attempts"`
	Starts         int64                     `json:"starts,omitempty" parquet:"starts"`
	WaitedNanos    int64                     `json:"waited_ns,omitempty" parquet:"waited_ns"`
	PercentEncoded bool                      `json:"percent_encoded,omitempty" parquet:"percent_encoded"`
}

var finalStates = map[string]store.State{
	"PUBLISHED": store.Published, "DISCARDED": store.Discarded, "EXCLUDED": store.Excluded,
}

// NewFields returns an error unless the event is finished for every destination.
func NewFields(e store.Retained) (Fields, error) {
	r := &e.Record
	f := Fields{
		ID: r.ID, Row: r.Row, AggregateType: r.AggregateType, AggregateID: r.AggregateID, Type: r.Type,
		Key: r.Key, Unordered: r.Unordered, ContentType: r.ContentType, Traceparent: r.Traceparent,
		Headers: r.Headers, States: make(map[string]string, len(e.States)), Deliveries: e.Deliveries, Columns: e.Columns,
		Lane: int64(r.Lane), SequencePage: r.Sequence.Page, SequencePos: r.Sequence.Pos,
		Attempts: int64(r.Attempts), Starts: int64(r.Starts), WaitedNanos: int64(r.Waited),
	}
	for destination, state := range e.States {
		if _, ok := finalStates[state.String()]; !ok {
			return Fields{}, fmt.Errorf("row %q is %s for destination %q; only finished events can be archived", r.Row, state, destination)
		}
		f.States[destination] = state.String()
	}
	f.EachString(func(s string) { f.PercentEncoded = f.PercentEncoded || !IsText(s) })
	if f.PercentEncoded {
		f.replaceStrings(Escape)
	}
	return f, nil
}

// Retained reverses NewFields.
func (f *Fields) Retained(payload []byte, created, available time.Time) (store.Retained, error) {
	var invalid error
	if f.PercentEncoded {
		f.replaceStrings(func(s string) string {
			s, err := url.PathUnescape(s)
			invalid = errors.Join(invalid, err)
			return s
		})
	}
	states := make(map[string]store.State, len(f.States))
	for destination, name := range f.States {
		state, ok := finalStates[name]
		if !ok {
			invalid = fmt.Errorf("unknown state %q", name)
		}
		states[destination] = state
	}
	if invalid != nil {
		return store.Retained{}, fmt.Errorf("%w: %w", ErrCorrupt, invalid)
	}
	if len(f.Deliveries) == 0 {
		f.Deliveries = nil
	}
	return store.Retained{States: states, Deliveries: f.Deliveries, Columns: f.Columns, Record: outrider.Record{
		Event: outrider.Event{
			ID: f.ID, AggregateType: f.AggregateType, AggregateID: f.AggregateID, Type: f.Type,
			Key: f.Key, Unordered: f.Unordered, Payload: payload, ContentType: f.ContentType,
			Headers: f.Headers, Traceparent: f.Traceparent, AvailableAt: available,
		},
		Row: f.Row, Lane: int(f.Lane), Sequence: outrider.Sequence{Page: f.SequencePage, Pos: f.SequencePos},
		CreatedAt: created, Attempts: int(f.Attempts), Starts: int(f.Starts), Waited: time.Duration(f.WaitedNanos),
	}}, nil
}

func (f *Fields) stringFields() []*string {
	return []*string{&f.ID, &f.Row, &f.AggregateType, &f.AggregateID, &f.Type, &f.Key, &f.ContentType, &f.Traceparent}
}

// EachString visits every string of f, including the keys of its maps.
func (f *Fields) EachString(visit func(string)) {
	for _, s := range f.stringFields() {
		visit(*s)
	}
	for _, m := range []map[string]string{f.Headers, f.States} {
		for key, value := range m {
			visit(key)
			visit(value)
		}
	}
	for key := range f.Deliveries {
		visit(key)
	}
	for key, value := range f.Columns {
		visit(key)
		if value != nil {
			visit(*value)
		}
	}
}

// replaceStrings copies the maps, which can belong to the caller.
func (f *Fields) replaceStrings(replace func(string) string) {
	for _, s := range f.stringFields() {
		*s = replace(*s)
	}
	f.Headers = replaceEntries(f.Headers, replace, replace)
	f.States = replaceEntries(f.States, replace, replace)
	f.Deliveries = replaceEntries(f.Deliveries, replace, func(d store.Delivery) store.Delivery { return d })
	f.Columns = replaceEntries(f.Columns, replace, func(s *string) *string {
		if s == nil {
			return nil
		}
		return new(replace(*s))
	})
}

func replaceEntries[V any](m map[string]V, key func(string) string, value func(V) V) map[string]V {
	out := make(map[string]V, len(m))
	for k, v := range m {
		out[key(k)] = value(v)
	}
	return out
}
