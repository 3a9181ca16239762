package pgcdc

import (
	"bytes"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/internal/capture"
)

// mapMessage treats a JSON object as a row, in which absent members other than the payload are NULL.
// If the message is unmappable, the payload is its whole content.
func mapMessage(e *event, p *capture.Plan, content []byte) {
	var members map[string]json.RawMessage
	if !utf8.Valid(content) || json.Unmarshal(content, &members) != nil || members == nil {
		e.setRandomID()
		e.payload, e.contentType = content, []byte("application/octet-stream")
		e.fail("the message is not a JSON object in UTF-8")
		return
	}
	columns, row := make([]column, 0, len(members)), make([][]byte, 0, len(members))
	for name, value := range members {
		columns, row = append(columns, column{name: name}), append(row, memberText(value))
	}
	l := newLayout(p, columns)
	l.mapValues(e, row)
	for _, text := range []*[]byte{&e.aggregateType, &e.aggregateID, &e.eventType, &e.key, &e.contentType} {
		if bytes.IndexByte(*text, 0) >= 0 { // PostgreSQL would reject the whole batch
			*text = []byte{}
			e.fail("a text field of the message contains a NUL character")
		}
	}
	if p.Payload != "" && l.payload.index < 0 && !e.unmappable { // a misspelled name would lose the only copy
		e.fail(fmt.Sprintf("the message has no member %q", p.Payload))
	}
	if e.unmappable {
		e.payload, e.contentType = content, defaultContentType
	}
}

// memberText returns the content of a string, nil for null, and other values unchanged.
func memberText(value json.RawMessage) []byte {
	var text string
	switch {
	case value[0] == 'n':
		return nil
	case value[0] == '"' && json.Unmarshal(value, &text) == nil:
		return []byte(text)
	}
	return value
}
