package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/yamltext"
)

// Debezium describes the records of Debezium's outbox event router.
type Debezium struct {
	// Encoding of the key. `json` is Kafka Connect's JsonConverter without schemas, and
	// `json-with-schema` is its default form. `bytes` sends a binary column unchanged.
	KeyConverter string `yaml:"key_converter" default:"json-with-schema" enum:"string|json|json-with-schema|bytes"`

	// Encoding of the value, as for `key_converter`.
	ValueConverter string `yaml:"value_converter" default:"json-with-schema" enum:"string|json|json-with-schema|bytes"`

	// Encoding of the headers. `simple` is Kafka Connect's default, and Debezium Server's is `json-with-schema`.
	HeaderConverter string `yaml:"header_converter" default:"simple" enum:"simple|json|json-with-schema"`

	// Type of the ID column, for the header `id`.
	ID DebeziumColumn `yaml:"id"`

	// Type of the key column.
	Key DebeziumColumn `yaml:"key"`

	// Type of the payload column.
	Payload DebeziumColumn `yaml:"payload"`

	// Additional columns, in the order in which they are sent.
	Fields []DebeziumField `yaml:"fields" means:"none"`

	// Parses a JSON payload and encodes it as a structure. This rounds decimal numbers to double precision.
	Expand *DebeziumExpansion `yaml:"expand" means:"the payload is a string"`

	// Sends a null value if the payload is NULL or blank.
	TombstoneOnEmpty bool `yaml:"tombstone_on_empty" default:"false"`

	// The connector's `topic.prefix`, for the `__debezium.context.*` headers.
	LogicalName string `yaml:"logical_name" means:"these headers are not sent"`

	// Value of the header `__debezium.context.connectorName`.
	ConnectorName string `yaml:"connector_name" default:"postgresql" enum:"postgresql|mysql|mariadb"`

	// Constant headers, each as `name=value`. They follow the other headers.
	AddHeaders []string `yaml:"add_headers" means:"none"`

	// Names of headers that are not sent. This does not apply to `add_headers`.
	OmitHeaders []string `yaml:"omit_headers" means:"none"`

	// Start of the envelope's schema name. The aggregate type and `Value` follow it.
	SchemaPrefix string `yaml:"schema_prefix" default:"outbox"`

	// Event header that holds the version of the envelope's schema.
	VersionFrom string `yaml:"version_from" means:"no version"`

	// Regular expression (RE2). If it matches the whole result of `to`, the topic is `topic_replacement`.
	TopicRegex string `yaml:"topic_regex" means:"none"`

	// Topic for a match of `topic_regex`. `$1` or `$${1}` stands for the first group.
	TopicReplacement string `yaml:"topic_replacement" means:"none"`
}

// DebeziumColumn holds the properties of a column that affect its encoding.
type DebeziumColumn struct {
	// Type of the column.
	Type string `yaml:"type" default:"string" enum:"string|json|uuid|enum|bytes|boolean|int8|int16|int32|int64|double|date|timestamp|timestamptz"`

	// Alternative form of the value. `connect` is that `time.precision.mode`, for `date` and `timestamp`.
	// `base64`, `base64-url-safe` and `hex` turn `bytes` into a string. `binlog` prints `json` as
	// Debezium reads it from MySQL's binary log, without spaces.
	Encoding string `yaml:"encoding" default:"standard" enum:"standard|connect|base64|base64-url-safe|hex|binlog"`

	// Whether the column accepts NULL.
	Optional bool `yaml:"optional" default:"false"`

	// The column's default, as PostgreSQL prints the value. It appears in schemas and replaces NULL.
	Default *Literal `yaml:"default" means:"none"`

	// Fractional digits of a timestamp.
	Precision int `yaml:"precision" default:"6" min:"0" max:"6"`

	// Labels of an enum, separated by commas.
	Labels string `yaml:"labels" means:"none"`
}

// IsBinary reports whether converters receive the column as bytes.
func (c DebeziumColumn) IsBinary() bool {
	return c.Type == "bytes" && (c.Encoding == "" || c.Encoding == "standard")
}

// encodedTypes lists the column types to which each encoding applies.
var encodedTypes = map[string][]string{
	"connect": {"date", "timestamp"}, "base64": {"bytes"}, "base64-url-safe": {"bytes"}, "hex": {"bytes"}, "binlog": {"json"},
}

func (k *checker) debeziumColumn(path string, c DebeziumColumn) {
	if types, ok := encodedTypes[c.Encoding]; ok && !slices.Contains(types, c.Type) {
		k.bad(path+".encoding", "is %s, which requires the type %s", c.Encoding, strings.Join(types, " or "))
	}
}

// Literal is text for which the empty string differs from an omitted key.
type Literal string

// UnmarshalText implements encoding.TextUnmarshaler.
func (l *Literal) UnmarshalText(text []byte) error {
	*l = Literal(text)
	return nil
}

// YAML quotes the text for a configuration file.
func (l Literal) YAML() string { return yamltext.Quote(string(l)) }

// DebeziumField is an entry of table.fields.additional.placement.
type DebeziumField struct {
	// Event header that holds the value; see `table.header_columns`.
	From string `yaml:"from" needed:"true"`

	// Where the value goes. With `envelope`, the record's value is an object that also has the member `payload`.
	Place string `yaml:"place" default:"header" enum:"header|envelope|partition"`

	// Name of the record's header or the envelope's member.
	Name string `yaml:"name" means:"the value of from"`

	// Type of the column.
	Column DebeziumColumn `yaml:"column"`
}

// DebeziumExpansion corresponds to table.expand.json.payload.
type DebeziumExpansion struct {
	// Name of the inferred schema. Debezium uses the name of the payload column.
	Name string `yaml:"name" default:"payload"`

	// Keeps members that are null.
	KeepNulls bool `yaml:"keep_nulls" default:"false"`

	// Keeps members that are empty arrays.
	KeepEmptyArrays bool `yaml:"keep_empty_arrays" default:"false"`
}

// TopicCreation describes new Kafka topics.
type TopicCreation struct {
	// Leaves creation to the broker's `auto.create.topics.enable`, as Kafka Connect does by default.
	ByBroker bool `yaml:"by_broker" default:"false"`

	// Number of partitions.
	Partitions int `yaml:"partitions" means:"the broker's default" min:"1" max:"1000000"`

	// Number of replicas.
	ReplicationFactor int `yaml:"replication_factor" means:"the broker's default" min:"1" max:"1000"`

	// Topic settings, each as `name=value`.
	Configs []string `yaml:"configs" means:"the broker's defaults"`
}

func (k *checker) topicCreation(path string, c *TopicCreation) {
	if c == nil || !k.sound(path) {
		return
	}
	if c.ByBroker && c.Partitions+c.ReplicationFactor+len(c.Configs) > 0 {
		k.bad(path+".by_broker", "uses the broker's defaults; remove it or the other keys")
	}
	for i, setting := range c.Configs {
		if strings.IndexByte(setting, '=') < 1 {
			k.bad(fmt.Sprintf("%s.configs[%d]", path, i), "is %q; expected name=value", setting)
		}
	}
}

// HasEnvelope reports whether the value wraps the payload.
func (c *Debezium) HasEnvelope() bool {
	return slices.ContainsFunc(c.Fields, func(f DebeziumField) bool { return f.Place == "envelope" })
}

// debezium checks the format, and applies its topic_regex to the destination's target.
func (k *checker) debezium(path string, d *Destination) {
	c := d.Kafka.Debezium
	if c == nil || !k.sound(path) {
		return
	}
	k.debeziumColumn(path+".id", c.ID)
	k.debeziumColumn(path+".key", c.Key)
	k.debeziumColumn(path+".payload", c.Payload)
	for i, f := range c.Fields {
		k.debeziumColumn(fmt.Sprintf("%s.fields[%d].column", path, i), f.Column)
	}
	for i, header := range c.AddHeaders {
		if strings.IndexByte(header, '=') < 1 {
			k.bad(fmt.Sprintf("%s.add_headers[%d]", path, i), "is %q; expected name=value", header)
		}
	}
	switch {
	case d.Kafka.Format != "headers" || slices.ContainsFunc(d.Kafka.PerTopic, func(t KafkaTopics) bool { return t.Format != "" }):
		k.bad(path, "cannot be combined with format; remove one of them")
	case d.WireFormat != nil && c.ValueConverter != "bytes":
		k.bad(path+".value_converter", "must be bytes with wire_format, which has already encoded the value")
	case c.KeyConverter != "json" && c.KeyConverter != "json-with-schema" && (c.KeyConverter == "bytes") != c.Key.IsBinary():
		k.bad(path+".key_converter", "is %s, which cannot encode a key of type %s", c.KeyConverter, c.Key.Type)
	case c.ValueConverter != "json" && c.ValueConverter != "json-with-schema" && (c.ValueConverter == "bytes") != c.Payload.IsBinary():
		k.bad(path+".value_converter", "is %s, which cannot encode a payload of type %s", c.ValueConverter, c.Payload.Type)
	case c.ValueConverter == "bytes" && c.HasEnvelope():
		k.bad(path+".value_converter", "is bytes, which cannot encode an envelope")
	case c.TopicRegex == "" && c.TopicReplacement == "":
	case c.TopicRegex == "" || c.TopicReplacement == "" || d.To == nil:
		k.bad(path, "topic_regex, topic_replacement and the destination's key \"to\" must be set together")
	default:
		var err error
		if *d.To, err = d.To.Rewritten(c.TopicRegex, c.TopicReplacement); err != nil {
			k.bad(path+".topic_regex", "%v", err)
		}
	}
}
