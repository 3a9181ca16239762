package config

import (
	"strings"
	"testing"
)

func TestKeyFormatConflicts(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]string{
		"key_format: bytes, debezium: {}":        "key_format: cannot be combined with debezium",
		"key_format: none, tombstones: 'type:A'": "tombstones need a key",
		"key_format: long":                       "int64",
	} {
		text := "sources: [{name: s, sqlite: {path: x}}]\ndestinations: [{name: d, to: t, kafka: {brokers: ['k:9092'], " + settings + "}}]"
		if _, err := Parse("f", []byte(text), environment); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", settings, err)
		}
	}
}

func TestDestinationSectionWritesKafkaSettings(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ keyFormat, partitioner, want string }{{"", "", "text java"}, {"bytes", "crc32", "bytes crc32"}} {
		section, err := DestinationSection("kafka://k:9092/t", test.keyFormat, test.partitioner)
		if err != nil {
			t.Fatal(err)
		}
		c, err := Parse("f", []byte("sources: [{name: s, sqlite: {path: x}}]\n"+section.Text), environment)
		if err != nil {
			t.Fatal(err)
		}
		if k := c.Destinations[0].Kafka; k.KeyFormat+" "+k.Partitioner != test.want {
			t.Errorf("want %s:\n%s", test.want, section.Text)
		}
	}
}
