package config

import (
	"slices"
	"strings"
)

// cloudEvents refuses a CloudEvents format for a table whose events have no type.
func (k *checker) cloudEvents(path string, d *Destination) {
	sends := slices.ContainsFunc(d.givenSinks(), func(b sinkBlock) bool { return b.traits().cloudEvents })
	for _, s := range k.Sources {
		if s.Name == d.Source && s.Table != nil && s.Table.Type == "" && sends && k.sound("sources") {
			k.bad(path, "sends CloudEvents, which require an event type; in the table of source %s, set type to a column or to =TEXT", s.Name)
		}
	}
}

func isCloudEvents(format string) bool { return strings.HasPrefix(format, "cloudevents") }
