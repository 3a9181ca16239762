package adopt

import (
	"cmp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/kafkakey"
	"github.com/outrider-dev/outrider/rowstore"
)

// KafkaSettings are the settings that a Kafka destination needs to send the publisher's records.
// An empty field stands for the default.
type KafkaSettings struct{ KeyFormat, Partitioner string }

// KafkaSettings returns the settings for a Kafka destination.
func (r *Report) KafkaSettings() KafkaSettings {
	settings := KafkaSettings{Partitioner: r.facts.partitioner}
	if c := r.binaryKey(); c != nil && !holdsUUID(c) {
		settings.KeyFormat = kafkakey.Bytes
	}
	return settings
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
	case c == nil || rv.evidence.configured:
	case holdsUUID(c):
		rv.add("uuid-key", "the relay sends this binary key as the text of a UUID", c.Name+" has type "+c.Type,
			"if your publisher sends the 16 bytes to Kafka, set key_format: bytes in the Kafka destination")
	default:
		rv.add("binary-key", "the relay sends a binary key as hexadecimal text, or as a UUID if it has 16 bytes", c.Name+" has type "+c.Type,
			"to send the bytes, set key_format: bytes in the Kafka destination")
	}
}
