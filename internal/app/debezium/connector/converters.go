package connector

import (
	"strings"

	"github.com/outrider-dev/outrider/internal/app/config"
)

const (
	jsonConverter   = "org.apache.kafka.connect.json.JsonConverter"
	stringConverter = "org.apache.kafka.connect.storage.StringConverter"
	binaryConverter = "io.debezium.converters.BinaryDataConverter"
	delegate        = ".delegate.converter.type"
)

// converterKinds has the supported classes and their aliases.
var converterKinds = map[string]string{
	jsonConverter: "json", "JsonConverter": "json", "Json": "json",
	stringConverter: "string", "StringConverter": "string", "String": "string",
	binaryConverter: "bytes", "io.debezium.converters.ByteBufferConverter": "bytes", "io.debezium.converters.ByteArrayConverter": "bytes",
	"org.apache.kafka.connect.converters.ByteArrayConverter": "bytes", "ByteArrayConverter": "bytes", "BinaryDataConverter": "bytes",
}

// expectsBytes reports whether a converter suggests a binary column. If the record is structured, a delegate encodes it.
func (s *settings) expectsBytes(option string, structured bool) bool {
	return converterKinds[s.values[option]] == "bytes" && !(structured && s.values[option+delegate] != "")
}

func (c *conversion) converters() {
	f := &c.Format
	f.KeyConverter = c.converter("key.converter", f.Key, false)
	f.ValueConverter = c.converter("value.converter", f.Payload, f.HasEnvelope() || f.Expand != nil && !f.Payload.IsBinary())
	if f.KeyConverter == "string" && f.Key.Encoding == "connect" {
		c.differs(timeMode, "Debezium prints the key as a Java date, and Outrider as a number, so keys move to other partitions")
	}
	const option = "header.converter"
	switch class := c.text(option, "SimpleHeaderConverter"); {
	case simpleName(class) == "SimpleHeaderConverter":
		f.HeaderConverter = "simple"
	case converterKinds[class] == "json":
		f.HeaderConverter = c.converter(option, config.DebeziumColumn{}, false)
	case converterKinds[class] == "string":
		f.HeaderConverter = "simple"
		for _, field := range append([]config.DebeziumField{{Place: "header", Name: "id", Column: f.ID}}, f.Fields...) {
			if field.Place == "header" && (field.Column.IsBinary() || field.Column.Encoding == "connect") {
				c.differs(option, "header %q is sent as SimpleHeaderConverter encodes it, and not as Java prints the object", field.Name)
			}
		}
	default:
		c.refuse(option, "%q is not supported; expected Kafka's SimpleHeaderConverter, StringConverter or JsonConverter", class)
	}
}

// converter returns the encoding of a column, or of a structure that is made from it.
func (c *conversion) converter(option string, column config.DebeziumColumn, structured bool) string {
	class := c.text(option, "")
	switch kind := converterKinds[class]; {
	case class == "":
		c.warn("%s is set by the worker; JsonConverter with schemas was assumed; use --worker FILE to read it", option)
	case kind == "json":
		if !c.flag(option+".schemas.enable", true) {
			return "json"
		}
	case kind == "string":
		c.choice(option+".converter.encoding", "UTF-8", "UTF8")
		if column.IsBinary() && !structured {
			c.differs(option, "StringConverter sends the description of a Java buffer for a binary column; Outrider sends its bytes, which moves keys to other partitions")
			return "bytes"
		}
		return "string"
	case kind == "bytes" && column.IsBinary() && !structured:
		return "bytes"
	case kind == "bytes" && c.values[option+delegate] != "" && !strings.HasSuffix(option, delegate):
		return c.converter(option+delegate, column, structured)
	case kind == "bytes" && !structured:
		c.differs(option, "%s fails on a column that is not binary; Outrider sends its text", simpleName(class))
		return "string"
	case kind == "bytes":
		c.refuse(option, "%s cannot encode an envelope or an expanded payload", simpleName(class))
	default:
		c.refuse(option, "%q is not supported, and its consumers could not read another encoding; expected Kafka's StringConverter or JsonConverter, or Debezium's BinaryDataConverter", class)
	}
	return "json-with-schema"
}
