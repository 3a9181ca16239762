package config

import (
	"slices"
	"strings"
)

// cloudEvents refuses a CloudEvents format for a table whose events have no type.
func (k *checker) cloudEvents(path string, d *Destination) {
	for _, s := range k.Sources {
		if s.Name == d.Source && s.Table != nil && s.Table.Type == "" && d.sendsCloudEvents() && k.sound("sources") {
			k.bad(path, "sends CloudEvents, which require an event type; in the table of source %s, set type to a column or to =TEXT", s.Name)
		}
	}
}

func (d *Destination) sendsCloudEvents() bool {
	is := func(format string) bool { return strings.HasPrefix(format, "cloudevents") }
	if d.Kafka != nil {
		return is(d.Kafka.Format) || slices.ContainsFunc(d.Kafka.PerTopic, func(t KafkaTopics) bool { return is(t.Format) })
	}
	return d.HTTP != nil && is(d.HTTP.Format)
}
