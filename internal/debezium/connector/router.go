package connector

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/config"
)

const eventRouter = "io.debezium.transforms.outbox.EventRouter"

func (c *conversion) transforms() {
	found := false
	for _, alias := range c.list("transforms") {
		prefix := "transforms." + alias + "."
		if class := c.text(prefix+"type", ""); class != eventRouter || found {
			c.refuse(prefix+"type", "%q is not supported; the only transformation must be one EventRouter", class)
			c.rest(prefix)
			continue
		}
		found = true
		router{c, prefix}.convert()
	}
	if !found {
		c.refuse("transforms", "lacks %s; Outrider sends outbox events, not change events", eventRouter)
	}
}

// router converts the options of the event router, which all have a prefix.
type router struct {
	*conversion
	prefix string
}

func (r router) convert() {
	r.eventColumns()
	r.placements()
	r.expansion()
	r.topic()
	r.predicate()
	r.Format.TombstoneOnEmpty = r.flag(r.prefix+"route.tombstone.on.empty.payload", false)
	r.choice(r.prefix+"table.op.invalid.behavior", "warn", "error")
	r.choice(r.prefix+"field.name.adjustment.mode", "none")
}

// mapped returns the name and type of the column that an option selects. If types
// are given, the column must have one of them.
func (r router) mapped(option, fallback string, types ...string) (string, config.DebeziumColumn) {
	name := r.text(r.prefix+option, fallback)
	if name == "" {
		return "", config.DebeziumColumn{}
	}
	return name, r.column(r.prefix+option, name, types...)
}

func (r router) eventColumns() {
	s, f := &r.Source, &r.Format
	s.ID, _ = r.mapped("table.field.event.id", "id", "uuid", "string", "int16", "int32", "int64")
	s.Route, _ = r.mapped("route.by.field", "aggregatetype", "string", "enum", "uuid")
	s.Key, f.Key = r.mapped("table.field.event.key", r.text(r.prefix+"table.field.event.payload.id", "aggregateid"))
	s.Payload, f.Payload = r.mapped("table.field.event.payload", "payload", "json", "string", "bytes")
	s.Timestamp, _ = r.mapped("table.field.event.timestamp", "", "timestamp")
	if version, _ := r.mapped("table.field.event.schema.version", "", "int32"); version != "" {
		f.VersionFrom = r.carry(version)
	}
	// Debezium does not send the type, so its column need not exist.
	if s.Type = r.text(r.prefix+"table.field.event.type", "type"); r.columns[s.Type].Type == "" {
		s.Type = s.Route
	}
	if r.columns == nil {
		f.Payload.Optional = true
		if f.KeyConverter == "bytes" {
			f.Key.Type = "bytes"
		}
		if f.ValueConverter == "bytes" {
			f.Payload.Type = "bytes"
		}
	}
}

// carry maps a column to an event header, and returns that header's name.
// The prefix avoids the names that Outrider reserves.
func (r router) carry(column string) string {
	header := "column_" + column
	if entry := header + "=" + column; !slices.Contains(r.Source.HeaderColumns, entry) {
		r.Source.HeaderColumns = append(r.Source.HeaderColumns, entry)
	}
	return header
}

var placementForm = regexp.MustCompile(`^([^:=]+):(?i:(header|envelope|partition))(?::([^:]+))?$`)

func (r router) placements() {
	option := r.prefix + "table.fields.additional.placement"
	required := r.flag(r.prefix+"table.fields.additional.error.on.missing", true)
	required = r.choice(r.prefix+"table.field.additional.missing", "error", "ignore") == "error" && required
	for _, entry := range r.list(option) {
		parts := placementForm.FindStringSubmatch(entry)
		if parts == nil {
			r.refuse(option, "%q is not COLUMN:PLACE[:ALIAS] with the place header, envelope or partition", entry)
			continue
		}
		name, field := parts[1], config.DebeziumField{Place: strings.ToLower(parts[2]), Name: parts[3]}
		// A missing envelope column is refused, because it would still cause an envelope.
		if _, exists := r.columns[name]; !exists && r.columns != nil && !required && field.Place != "envelope" {
			r.warn("column %q does not exist, and was omitted", name)
			continue
		}
		var types []string
		if field.Place == "partition" {
			types = []string{"int32"}
		}
		if field.Name == "" {
			field.Name = name
		}
		field.From, field.Column = r.carry(name), r.column(option, name, types...)
		r.Format.Fields = append(r.Format.Fields, field)
	}
}

func (r router) expansion() {
	options := &config.DebeziumExpansion{
		Name:            r.Source.Payload,
		KeepNulls:       r.choice(r.prefix+"table.json.payload.null.behavior", "ignore", "optional_bytes") != "ignore",
		KeepEmptyArrays: r.choice(r.prefix+"table.json.payload.empty.array.behavior", "ignore", "optional_string") != "ignore",
	}
	if r.flag(r.prefix+"table.expand.json.payload", false) {
		r.Format.Expand = options
	}
}

// predicate accepts the usual condition that keeps the router away from other topics.
func (r router) predicate() {
	alias, negate := r.text(r.prefix+"predicate", ""), r.flag(r.prefix+"negate", false)
	if alias == "" {
		return
	}
	matches, err := regexp.MatchString("^(?:"+r.text("predicates."+alias+".pattern", "")+")$", r.Format.SchemaPrefix)
	if !strings.HasSuffix(r.text("predicates."+alias+".type", ""), ".TopicNameMatches") || err != nil || matches == negate {
		r.refuse(r.prefix+"predicate", "must be a TopicNameMatches that selects %q", r.Format.SchemaPrefix)
	}
}

// javaReference matches an escape or a group reference in a replacement string.
var javaReference = regexp.MustCompile(`\\.|\$(\d|\{\w+})?`)

func (r router) topic() {
	const anyValue, route = "(?<routedByValue>.*)", "{aggregate_type}"
	pattern := r.text(r.prefix+"route.topic.regex", anyValue)
	compiled, err := regexp.Compile(pattern)
	if err != nil {
		r.refuse(r.prefix+"route.topic.regex", "%v; only RE2 syntax is supported", err)
	}
	option := r.prefix + "route.topic.replacement"
	replacement := javaReference.ReplaceAllStringFunc(r.text(option, "outbox.event.${routedByValue}"), func(reference string) string {
		group := strings.Trim(reference, "${}")
		switch {
		case reference[0] == '\\':
			return reference[1:]
		case err == nil && compiled.SubexpIndex(group) < 0 && (len(reference) != 2 || int(group[0]-'0') > compiled.NumSubexp()):
			r.refuse(option, "%q is not a group of route.topic.regex", reference)
		case pattern == anyValue:
			return route
		}
		return "${" + group + "}"
	})
	if r.To = replacement; pattern != anyValue {
		r.To, r.Format.TopicRegex, r.Format.TopicReplacement = route, pattern, replacement
	}
}
