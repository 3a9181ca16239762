package config

import (
	"cmp"
	"slices"
)

// payloadAdvice reports a mapping that sends empty messages without saying so.
func (a *advisor) payloadAdvice(path string, s Source) {
	if t := cmp.Or(s.Captured, s.Table); t != nil && t.Payload == "" && !t.NoPayload && !s.IsTasks() {
		a.warn(CodeConflict, path+".table", "has no payload, so every message is empty",
			"set payload to the column with the message body, or no_payload: true if that is intended")
	}
}

// LacksTombstones reports whether a source has a Kafka destination that sends no null values.
func (c *Config) LacksTombstones(source string) bool {
	return slices.ContainsFunc(c.Destinations, func(d Destination) bool {
		k := d.Kafka
		return d.Source == source && k != nil && k.Tombstones == nil && (k.Debezium == nil || !k.Debezium.TombstoneOnEmpty)
	})
}
