package config

import (
	"os"
	"strings"
	"testing"
)

func TestDebeziumConflicts(t *testing.T) {
	const start = "sources: [{name: s, sqlite: {path: s.db}}]\ndestinations: [{name: d, to: t, kafka: {brokers: ['localhost:1'], "
	for rest, want := range map[string]string{
		"debezium: {}, format: cloudevents}":                  "cannot be combined with format",
		"debezium: {}}, wire_format: {}":                      "must be bytes with wire_format",
		"debezium: {key_converter: bytes}}":                   "cannot encode a key of type string",
		"debezium: {value_converter: bytes}}":                 "cannot encode a payload of type string",
		"debezium: {topic_regex: a}}":                         "must be set together",
		"debezium: {topic_regex: '(', topic_replacement: a}}": "missing closing )",
		"create_topics: {by_broker: true, partitions: 3}}":    "uses the broker's defaults",
		"create_topics: {configs: [compact]}}":                "expected name=value",
	} {
		if _, err := Parse("outrider.yaml", []byte(start+rest+"}]"), os.LookupEnv); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", rest, err, want)
		}
	}
}
