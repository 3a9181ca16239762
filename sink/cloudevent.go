package sink

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
)

// CloudEvent gives an event's attributes by CloudEvents 1.0, the same over all sinks:
//
//	specversion      1.0
//	id               Event.ID
//	source           source, a URI that says who sends
//	type             Event.Type
//	subject          Event.AggregateType, a slash, Event.AggregateID
//	time             Record.CreatedAt, as in Headers, if it is known
//	datacontenttype  Event.ContentType, if there is one
//	dataschema       the header dataschema, or a URN made of Event.Type and Event.SchemaVersion
//	partitionkey     Event.Key, if there is one
//	traceparent      Event.Traceparent, if there is one
//	sequence         Record.Sequence, if the store keeps one
//
// and then, in no order, the event's own headers as extensions. The name of an extension has only
// lowercase letters and digits, so tenant_id becomes tenantid. A name that is then empty, data or
// one of the above gets the prefix "header". Call CheckCloudEvent first.
func CloudEvent(m *Message, source string, f func(name, value string)) {
	f("specversion", "1.0")
	f("id", m.ID)
	f("source", source)
	f("type", m.Type)
	f("subject", m.AggregateType+"/"+m.AggregateID)
	if !m.CreatedAt.IsZero() {
		f("time", formatCreatedAt(m.CreatedAt))
	}
	if m.ContentType != "" {
		f("datacontenttype", m.ContentType)
	}
	if uri := dataSchema(m); uri != "" {
		f("dataschema", uri)
	}
	if m.Key != "" {
		f("partitionkey", m.Key)
	}
	if m.Traceparent != "" {
		f("traceparent", m.Traceparent)
	}
	if !m.Sequence.IsZero() {
		f("sequence", m.Sequence.String())
	}
	own, _ := extensions(m) // CheckCloudEvent reports the error
	for name, header := range own {
		f(name, m.Headers[header])
	}
}

// CheckCloudEvent returns the reason why a message cannot be sent as a CloudEvent: ErrCloudEventType,
// or two headers with different values whose extensions have the same name.
func CheckCloudEvent(m *Message) error {
	if m.Type == "" {
		return ErrCloudEventType
	}
	_, err := extensions(m)
	return err
}

// extensions maps the name of each extension to that of its header.
func extensions(m *Message) (headers map[string]string, err error) {
	if len(m.Headers) == 0 {
		return nil, nil
	}
	headers = make(map[string]string, len(m.Headers))
	for header, value := range m.Headers {
		if header == "dataschema" && ownDataSchema(m) != "" {
			continue
		}
		name := extensionName(header)
		if other, taken := headers[name]; taken && m.Headers[other] != value {
			err = outrider.WithHint(fmt.Errorf("the headers %q and %q are both the CloudEvents extension %s", min(header, other), max(header, other), name),
				"rename one of the headers, or use a format other than CloudEvents")
		}
		headers[name] = header
	}
	return headers, err
}

// extensionName writes bytes outside ASCII in hexadecimal, so that names in other scripts stay distinct.
func extensionName(header string) string {
	var name []byte
	for _, c := range []byte(strings.ToLower(header)) {
		switch {
		case c >= utf8.RuneSelf:
			name = hex.AppendEncode(name, []byte{c})
		case 'a' <= c && c <= 'z', '0' <= c && c <= '9':
			name = append(name, c)
		}
	}
	if len(name) == 0 || attributes[string(name)] {
		return "header" + string(name)
	}
	return string(name)
}

// ownDataSchema returns the header dataschema if it is an absolute URI, or "".
func ownDataSchema(m *Message) string {
	if own := m.Headers["dataschema"]; own != "" {
		if u, err := url.Parse(own); err == nil && u.IsAbs() {
			return u.String()
		}
	}
	return ""
}

// dataSchema returns an absolute URI that identifies the payload's schema, or "".
func dataSchema(m *Message) string {
	if own := ownDataSchema(m); own != "" {
		return own
	}
	if version := m.SchemaVersion(); version != "" {
		return "urn:outrider:schema:" + url.PathEscape(m.Type) + "/" + url.PathEscape(version)
	}
	return ""
}

// ErrCloudEventType is the reason for rejecting an event without a type in a CloudEvents format.
var ErrCloudEventType = errors.New("the event has no type, which CloudEvents requires")

// TraceHeaders calls f with the event's W3C headers traceparent and tracestate, if any.
// CloudEvents carry them in addition to the attributes of the same names.
func TraceHeaders(m *Message, f func(name, value string)) {
	if m.Traceparent == "" {
		return
	}
	f("traceparent", m.Traceparent)
	if state := m.Headers["tracestate"]; state != "" {
		f("tracestate", state)
	}
}

// attributes are names that no extension may have.
var attributes = map[string]bool{
	"specversion": true, "id": true, "source": true, "type": true, "subject": true, "time": true, "datacontenttype": true,
	"dataschema": true, "data": true, "partitionkey": true, "traceparent": true, "sequence": true,
}

// CloudEventJSON is an event as one JSON object, the structured mode of CloudEvents, whose
// content type is CloudEventsJSON. A payload that is JSON is data as it is, text a string,
// and anything else data_base64.
func CloudEventJSON(m *Message, source string) []byte {
	o := map[string]any{}
	CloudEvent(m, source, func(name, value string) { o[name] = value })
	kind, _, _ := mime.ParseMediaType(m.ContentType)
	switch {
	case (kind == "application/json" || strings.HasSuffix(kind, "+json")) && json.Valid(m.Payload):
		o["data"] = json.RawMessage(m.Payload)
	case strings.HasPrefix(kind, "text/") && utf8.Valid(m.Payload):
		o["data"] = string(m.Payload)
	default:
		o["data_base64"] = base64.StdEncoding.EncodeToString(m.Payload)
	}
	out, _ := json.Marshal(o) // texts, and what is valid JSON, always encode
	return out
}

// CloudEventsJSON is the content type of CloudEventJSON.
const CloudEventsJSON = "application/cloudevents+json"
