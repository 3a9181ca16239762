package outridertest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"
	"uuid"

	"github.com/outrider-dev/outrider"
)

// row has the columns of an event or a task.
type row struct {
	id, aggregateType, aggregateID, messageType string
	contentType, unique, group                  string
	batch, memberKey                            string
	key                                         *string // nil: the aggregate ID; empty: unordered
	payload                                     []byte
	headers                                     map[string]string
	traceparent                                 string
	priority                                    int
	once                                        bool
	availableAt                                 time.Time
	delay                                       time.Duration
}

// setID accepts a UUID as text, or as the 16 bytes of a MySQL column.
func (r *row) setID(id []byte) {
	if r.id = string(id); len(id) == 16 {
		r.id = uuid.UUID(id).String()
	}
}

// setHeaders accepts a JSON object, or nothing.
func (r *row) setHeaders(object []byte) error {
	if len(object) == 0 {
		return nil
	}
	if err := json.Unmarshal(object, &r.headers); err != nil {
		return fmt.Errorf("the headers %s are not a JSON object of strings: %w", object, err)
	}
	r.traceparent = r.headers["traceparent"]
	if delete(r.headers, "traceparent"); len(r.headers) == 0 {
		r.headers = nil
	}
	return nil
}

const defaultContentType = "application/json"

func (r *row) event() outrider.Event {
	e := outrider.Event{
		ID: r.id, AggregateType: r.aggregateType, AggregateID: r.aggregateID, Type: r.messageType, Payload: r.payload,
		ContentType: cmp.Or(r.contentType, defaultContentType), Headers: r.headers, Traceparent: r.traceparent,
		AvailableAt: r.availableAt, Delay: r.delay,
	}
	if r.key != nil {
		e.Key, e.Unordered = *r.key, *r.key == ""
	}
	return e
}

func (r *row) task() outrider.Task {
	return outrider.Task{
		ID: r.id, Type: r.messageType, Payload: r.payload, ContentType: cmp.Or(r.contentType, defaultContentType),
		Headers: r.headers, Traceparent: r.traceparent, Unique: r.unique, Once: r.once, AvailableAt: r.availableAt, Delay: r.delay,
		Group: r.group, Priority: r.priority, MemberKey: r.memberKey,
	}
}
