package awsbatch

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sinkkit/awstarget"
	"github.com/outrider-dev/outrider/sink"
)

// The values of awstarget.EncodingAttribute.
const (
	encodingBase64 = "base64"
	encodingEmpty  = "empty"
)

// emptyBody replaces an empty payload, which the services refuse.
const emptyBody = "(empty)"

const hintOversize = "send a smaller payload, such as a reference to an object in S3"

// Entry is a message as the service receives it.
type Entry struct {
	Body       string
	Attributes []Attribute
	// GroupID and DeduplicationID are nil if they are not sent.
	GroupID, DeduplicationID *string

	index    int  // in the batch
	size     int  // as the service counts it
	isolated bool // it must have a request of its own
}

// Attribute is a message attribute of type String.
type Attribute struct{ Name, Value string }

// encoder converts messages to entries.
type encoder struct {
	destination string
	pinned      []string
	fairQueues  bool
	// filtered means that filter policies read the attributes. SNS then requires each String to be
	// valid inside a JSON string, and otherwise does not deliver the message.
	filtered bool
}

func newEncoder(cfg Config) encoder {
	return encoder{destination: cfg.Destination, pinned: cfg.Attributes, fairQueues: cfg.FairQueues, filtered: cfg.Service == awstarget.SNS}
}

// encode returns the entry of a message, or nil and the reason for rejecting it.
func (c *encoder) encode(m *sink.Message, fifo bool) (*Entry, sink.Result) {
	e := &Entry{Attributes: make([]Attribute, 0, awstarget.MaxAttributes+len(m.Headers))}
	var encoding string
	if e.Body, encoding = encodeBody(m.Payload); encoding != "" {
		e.Attributes = append(e.Attributes, Attribute{Name: awstarget.EncodingAttribute, Value: encoding})
	}
	if err := c.addHeaders(e, m); err != nil {
		return nil, sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: err}
	}
	e.size = len(e.Body)
	for _, a := range e.Attributes {
		e.size += len(a.Name) + len("String") + len(a.Value)
	}
	if e.size > MaxMessageBytes {
		err := fmt.Errorf("%s; the limit is %d bytes", e.describeSize(), MaxMessageBytes)
		return nil, sink.Result{Status: sink.Reject, Class: sink.ClassOversize, Err: outrider.WithHint(err, hintOversize)}
	}
	if fifo {
		e.DeduplicationID = new(c.deduplicationID(m))
		// Events without a key must not wait for each other, so each has its own group.
		e.GroupID = new(groupID(cmp.Or(m.Key, m.ID, *e.DeduplicationID)))
	} else if c.fairQueues && m.Key != "" {
		e.GroupID = new(groupID(m.Key))
	}
	return e, sink.Result{}
}

func (e *Entry) describeSize() string {
	if len(e.Attributes) > 0 && e.Attributes[0] == (Attribute{Name: awstarget.EncodingAttribute, Value: encodingBase64}) {
		return fmt.Sprintf("the message has %d bytes with its attributes, after Base64 encoding", e.size)
	}
	return fmt.Sprintf("the message has %d bytes with its attributes", e.size)
}

func encodeBody(payload []byte) (body, encoding string) {
	if len(payload) == 0 {
		return emptyBody, encodingEmpty
	}
	if body = string(payload); isText(body) {
		return body, ""
	}
	return base64.StdEncoding.EncodeToString(payload), encodingBase64
}

// isText reports whether s is UTF-8 and has only the characters that XML allows.
func isText(s string) bool {
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c >= utf8.RuneSelf:
			r, size := utf8.DecodeRuneInString(s[i:])
			if size == 1 || r == 0xFFFE || r == 0xFFFF {
				return false
			}
			i += size - 1
		case c < ' ' && c != '\t' && c != '\n' && c != '\r':
			return false
		}
	}
	return true
}

func (c *encoder) isAttributeValue(value string) bool {
	return value != "" && isText(value) && (!c.filtered || !strings.ContainsAny(value, "\"\\\t\n\r"))
}

// addHeaders sends each header as an attribute, or as a member of awstarget.HeadersAttribute if it is
// not a valid attribute or there is no room for it.
func (c *encoder) addHeaders(e *Entry, m *sink.Message) error {
	first := len(e.Attributes)
	var packed []Attribute
	add := func(name, value string) {
		if awstarget.IsAttributeName(name) && c.isAttributeValue(value) {
			e.Attributes = append(e.Attributes, Attribute{Name: name, Value: value})
		} else {
			packed = append(packed, Attribute{Name: name, Value: value})
		}
	}
	sink.Headers(m, add)
	if m.Key != "" {
		add("key", m.Key)
	}
	if len(packed) == 0 && len(e.Attributes) <= awstarget.MaxAttributes {
		return nil
	}
	if room := awstarget.MaxAttributes - 1; len(e.Attributes) > room {
		slices.SortFunc(e.Attributes[first:], func(a, b Attribute) int {
			return cmp.Or(c.rank(a.Name)-c.rank(b.Name), strings.Compare(a.Name, b.Name))
		})
		packed, e.Attributes = append(packed, e.Attributes[room:]...), e.Attributes[:room]
	}
	object, err := c.pack(packed)
	e.Attributes = append(e.Attributes, Attribute{Name: awstarget.HeadersAttribute, Value: object})
	return err
}

// rank orders the headers by their claim to an attribute. Those of a replay come last, so that a
// replayed event passes the same filter policies as the original.
func (c *encoder) rank(name string) int {
	if name == "id" || name == "type" || slices.Contains(c.pinned, name) {
		return 0
	}
	switch name {
	case "aggregate_type", "aggregate_id", "content_type", "traceparent":
		return 1
	case "key":
		return 3
	case "created_at", "sequence":
		return 4
	case "replay_id", "replay_count":
		return 5
	}
	return 2
}

// pack returns the headers as a JSON object, in Base64 if an attribute must not contain quotes.
func (c *encoder) pack(headers []Attribute) (string, error) {
	object := make(map[string]string, len(headers))
	for _, h := range headers {
		switch {
		case !utf8.ValidString(h.Name) || !utf8.ValidString(h.Value):
			return "", fmt.Errorf("header %q is not valid UTF-8, which message attributes require", h.Name)
		case h.Value != "" && slices.Contains(c.pinned, h.Name):
			limit := "control characters other than tabs and line breaks"
			if c.filtered {
				limit = "control characters, double quotes or backslashes"
			}
			return "", outrider.WithHint(fmt.Errorf("header %q must be sent as an attribute, which cannot contain %s", h.Name, limit),
				"correct the header, or remove its name from the destination's attributes")
		}
		object[h.Name] = h.Value
	}
	text, err := json.Marshal(object)
	if c.filtered {
		return base64.StdEncoding.EncodeToString(text), err
	}
	// JSON escapes all other characters that XML forbids.
	return strings.ReplaceAll(strings.ReplaceAll(string(text), "\uFFFE", `\ufffe`), "\uFFFF", `\uffff`), err
}

// groupID returns the key if it is a valid group ID. Otherwise it percent-encodes the invalid bytes,
// and replaces the end of a long result with a hash. Keys that share a group still keep their order.
func groupID(key string) string {
	const maxLength, hashBytes = 128, 16
	invalid := func(r rune) bool { return r <= ' ' || r > '~' }
	if len(key) <= maxLength && !strings.ContainsFunc(key, invalid) {
		return key
	}
	var id []byte
	for i := 0; i < len(key) && len(id) <= maxLength; i++ {
		if invalid(rune(key[i])) {
			id = fmt.Appendf(id, "%%%02X", key[i])
		} else {
			id = append(id, key[i])
		}
	}
	if len(id) > maxLength {
		sum := sha256.Sum256([]byte(key))
		id = hex.AppendEncode(append(id[:maxLength-2*hashBytes-1], '~'), sum[:hashBytes])
	}
	return string(id)
}

// deduplicationID is the same for all attempts to deliver an event, by any relay. It differs for
// another row, destination or payload, and for a replay or redrive, which adds the header replay_id.
// It omits the sequence and the trace context, which can change between attempts.
func (c *encoder) deduplicationID(m *sink.Message) string {
	if _, ok := m.Headers[sink.DeadLetterPrefix+"destination"]; ok {
		return rand.Text() // an event that is retried and fails again has an identical second copy
	}
	fields := make([]byte, 0, 256)
	add := func(values ...string) {
		for _, v := range values {
			fields = append(binary.AppendUvarint(fields, uint64(len(v))), v...)
		}
	}
	add(c.destination, m.ID, m.Row, m.Key, m.Type, m.AggregateType, m.AggregateID)
	if len(m.Headers) > 0 {
		for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
			if name != "tracestate" {
				add(name, m.Headers[name])
			}
		}
	}
	payload := sha256.Sum256(m.Payload)
	sum := sha256.Sum256(append(fields, payload[:]...))
	return hex.EncodeToString(sum[:16])
}

// Decode reverses the encoding of a message. It modifies attributes and returns it as the headers.
func Decode(body string, attributes map[string]string) (payload []byte, headers map[string]string, err error) {
	switch encoding := attributes[awstarget.EncodingAttribute]; encoding {
	case "":
		payload = []byte(body)
	case encodingEmpty:
	case encodingBase64:
		if payload, err = base64.StdEncoding.DecodeString(body); err != nil {
			return nil, nil, fmt.Errorf("decode the body: %w", err)
		}
	default:
		return nil, nil, fmt.Errorf("attribute %s has the unknown value %q", awstarget.EncodingAttribute, encoding)
	}
	object, packed := attributes[awstarget.HeadersAttribute]
	delete(attributes, awstarget.EncodingAttribute)
	delete(attributes, awstarget.HeadersAttribute)
	if packed {
		var others map[string]string
		text := []byte(object)
		if !strings.HasPrefix(object, "{") {
			text, err = base64.StdEncoding.DecodeString(object)
		}
		if err = cmp.Or(err, json.Unmarshal(text, &others)); err != nil {
			return nil, nil, fmt.Errorf("decode attribute %s: %w", awstarget.HeadersAttribute, err)
		}
		maps.Copy(attributes, others)
	}
	return payload, attributes, nil
}
