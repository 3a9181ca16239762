package adopt

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/sinkkit/kafkakey"
	"github.com/outrider-dev/outrider/rowstore"
)

// KafkaSettings are the settings that a Kafka destination needs to send the publisher's records.
// An empty field stands for the default.
type KafkaSettings struct{ KeyFormat, Partitioner string }

// KafkaSettings returns the settings for a Kafka destination, other than KafkaLines.
func (r *Report) KafkaSettings() KafkaSettings {
	settings := KafkaSettings{Partitioner: r.facts.partitioner}
	if r.facts.keyFormat == "" {
		settings.KeyFormat = r.likelyKeyFormat()
	}
	return settings
}

// keyFormatKey belongs to the destination, not to the mapping.
const keyFormatKey = "key_format"

var integerValue = regexp.MustCompile(`^-?\d+$`)

func (r *Report) likelyKeyFormat() string {
	if c := r.binaryKey(); c != nil && !holdsUUID(c) {
		return kafkakey.Bytes
	}
	return kafkakey.Text
}

// keyFormatVaries reports whether the key can be an integer or a UUID that is sent to Kafka.
func (r *Report) keyFormatVaries() bool {
	switch {
	case r.facts.notKafka, r.Tasks:
		return false
	case r.asks("key"):
		return true
	}
	key := cmp.Or(r.Table.Key, r.Table.AggregateID)
	_, isSQL := rowstore.Expression(key)
	c := r.table.Column(key)
	return !r.Table.Unordered && (isSQL || isNumber(c) || c.Is("uuid") || holdsUUID(&c) || isText(c) && r.table.AllMatch(c, integerValue))
}

func (m *messageQuestions) askForKeyFormat() {
	m.draft.ask(Question{Key: keyFormatKey, Text: "How does your publisher serialize the key for Kafka?", routine: true,
		Evidence: []string{"another format changes the key's bytes and its partition"},
		Choices: []Choice{
			{Answer: kafkakey.Text, Label: "as StringSerializer or UUIDSerializer; also if there is no key"},
			{Answer: kafkakey.Int64, Label: "as LongSerializer"},
			{Answer: kafkakey.Int32, Label: "as IntegerSerializer"},
			{Answer: kafkakey.Bytes, Label: "the bytes of a UUID or a binary column"},
		}})
}

func (f *Facts) setKeyFormat(answer string) error {
	if !slices.Contains(kafkakey.Formats, answer) {
		return errors.New("expected one of " + strings.Join(kafkakey.Formats, ", "))
	}
	f.keyFormat = answer
	return nil
}

// KafkaLines returns the open questions and the answers that belong to a Kafka destination.
func (r *Report) KafkaLines() (lines []Line) {
	if r.facts.keyFormat != "" {
		lines = append(lines, Line{Key: keyFormatKey, Value: r.facts.keyFormat, Why: yourAnswer})
	}
	if r.facts.partitionColumn != "" {
		lines = append(lines, Line{Key: partitionKey, Value: r.facts.partitionColumn, Why: yourAnswer})
	}
	for _, q := range r.questions {
		if q.Key == partitionKey {
			lines = append(lines, q.line())
		}
	}
	return lines
}

// ResolveKafkaFindings removes the findings that a destination with KafkaSettings resolves.
func (r *Report) ResolveKafkaFindings() {
	r.Finding = slices.DeleteFunc(r.Finding, func(f Finding) bool { return f.Name == "binary-key" || f.Name == "partitioner" })
}

// binaryKey returns the column that supplies the key if it is binary, or else nil.
func (r *Report) binaryKey() *rowstore.Column {
	name := cmp.Or(r.Table.Key, r.Table.AggregateID)
	i := slices.IndexFunc(r.table.Columns, func(c rowstore.Column) bool { return c.Name == name && c.Is("bytes") })
	if i < 0 || r.Table.Unordered || r.Tasks {
		return nil
	}
	return &r.table.Columns[i]
}

// holdsUUID reports whether a binary column has MySQL's usual type for a UUID, which publishers
// normally send as text.
func holdsUUID(c *rowstore.Column) bool {
	return strings.HasSuffix(strings.ToLower(c.Type), "binary(16)")
}

// findBinaryKey reports a key that the relay sends in another form than the column stores. It skips
// a configured mapping, whose destinations are unknown here.
func (rv *review) findBinaryKey() {
	c := rv.report.binaryKey()
	switch {
	case c == nil, rv.evidence.configured, rv.report.facts.keyFormat != "":
	case holdsUUID(c):
		rv.add("uuid-key", "the relay sends this binary key as the text of a UUID", c.Name+" has type "+c.Type,
			"if your publisher sends the 16 bytes to Kafka, set key_format: bytes in the Kafka destination")
	default:
		rv.add("binary-key", "the relay sends a binary key as hexadecimal text, or as a UUID if it has 16 bytes", c.Name+" has type "+c.Type,
			"to send the bytes, set key_format: bytes in the Kafka destination")
	}
}
