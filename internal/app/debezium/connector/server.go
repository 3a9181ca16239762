package connector

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const (
	serverPrefix = "debezium."
	// production is the Quarkus profile of a deployed server.
	production = "%prod."
)

func (p Properties) isServer() bool {
	return p[serverPrefix+"source.connector.class"]+p[production+serverPrefix+"source.connector.class"] != ""
}

// quarkusDefault matches ${NAME:default}.
var quarkusDefault = regexp.MustCompile(`\$\{([\w.]+):([^${}]*)}`)

var serverFormats = map[string]string{
	"": jsonConverter, "json": jsonConverter, "jsonbytearray": jsonConverter, "simplestring": stringConverter, "binary": binaryConverter,
}

// newServerSettings gives the properties of Debezium Server the names that Kafka Connect would use.
// Those of a sink other than Kafka's producer start with "sink.".
func newServerSettings(r *report, file Properties) *settings {
	server := Properties{}
	for name, value := range file {
		if option, ok := strings.CutPrefix(strings.TrimPrefix(name, production), serverPrefix); ok {
			server[option] = quarkusDefault.ReplaceAllStringFunc(cmp.Or(file[production+name], value), func(reference string) string {
				parts := quarkusDefault.FindStringSubmatch(reference)
				return "${" + variableName(parts[1]) + ":-" + parts[2] + "}"
			})
		}
	}
	connector, spelling := Properties{}, map[string]string{}
	// A later prefix overrides an earlier one.
	for _, rule := range [][2]string{
		{"source.", ""}, {"format.", "key.converter."}, {"format.", "value.converter."}, {"format.", "header.converter."},
		{"format.key.", "key.converter."}, {"format.value.", "value.converter."}, {"format.header.", "header.converter."},
		{"transforms", "transforms"}, {"predicates", "predicates"}, {"sink.", "sink."}, {"sink.kafka.producer.", producer},
	} {
		for _, name := range slices.Sorted(maps.Keys(server)) {
			option, ok := strings.CutPrefix(name, rule[0])
			if part, _, _ := strings.Cut(option, "."); !ok || rule[0] == "format." && converterOption.MatchString(part+".converter") ||
				rule[0] == "sink." && strings.HasPrefix(option, "kafka.producer.") {
				continue
			}
			connector[rule[1]+option], spelling[rule[1]+option] = server[name], serverPrefix+name
		}
	}
	for _, part := range []string{"key", "value", "header"} {
		option, format := part+".converter", withDefault.ReplaceAllString(server["format."+part], "$1")
		connector[option] = cmp.Or(connector[option+".class"], serverFormats[strings.ToLower(format)], format)
		if connector[option+".apicurio.registry.url"] != "" && connector[option] == jsonConverter {
			connector[option] = "io.apicurio.registry.utils.converter.ExtJsonConverter"
		}
		spelling[option] = serverPrefix + "format." + part
	}
	s := newSettings(r, connector, nil)
	s.spelling = spelling
	s.ignore("topic.creation.") // a feature of Kafka Connect
	maps.DeleteFunc(s.values, func(name, _ string) bool { return s.read[name] })
	return s
}
