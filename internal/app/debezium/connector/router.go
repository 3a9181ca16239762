package connector

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/text/yamltext"
)

// router converts the options of the event router, which all have a prefix.
type router struct {
	*conversion
	prefix string
}

func (r router) convert() {
	r.retire(r.prefix, routerLifetimes)
	r.eventColumns()
	r.placements()
	r.expansion()
	r.topic()
	r.Format.TombstoneOnEmpty = r.flag(r.prefix+"route.tombstone.on.empty.payload", false)
	for _, option := range []string{r.prefix + "table.op.invalid.behavior", r.prefix + "debezium.op.invalid.behavior"} {
		if strings.EqualFold(r.raw(option), "fatal") {
			r.differs(option, "Debezium stops at an UPDATE of the outbox; Outrider ignores it")
		}
	}
	for _, option := range []string{"tracing.span.context.field", "tracing.operation.name", "tracing.with.context.field.only"} {
		if r.raw(r.prefix+option) != "" {
			r.differs(r.prefix+"tracing.*", untraced)
		}
	}
	if _, ok := r.table.columns["tracingspancontext"]; ok && r.version >= 104 {
		r.differs(r.prefix+"tracing.*", untraced)
	}
	if r.Format.HasEnvelope() && isDeferred(r.table.prefix) {
		r.deferred(r.table.prefixOption, "") // the schema's name contains its variables
	}
}

// mapped returns the name and type of the column that an option selects.
func (r router) mapped(option, fallback string, u use) (string, config.DebeziumColumn) {
	name := r.text(r.prefix+option, fallback)
	if name == "" {
		return "", config.DebeziumColumn{}
	}
	return name, r.table.describe(r.prefix+option, name, u)
}

func (r router) eventColumns() {
	s, f := &r.Source, &r.Format
	s.ID, f.ID = r.mapped("table.field.event.id", "id", use{types: []string{"string", "uuid", "int16", "int32", "int64", "bytes"}})
	s.Route, _ = r.mapped("route.by.field", "aggregatetype", use{types: []string{"string", "enum", "uuid"}, unsent: true})
	r.key()
	payloadTypes := []string{"json", "string", "bytes"}
	if r.table.columns == nil && r.expectsBytes("value.converter", r.isSet(r.prefix+"table.expand.json.payload", "false")) {
		payloadTypes = []string{"bytes"}
	}
	s.Payload, f.Payload = r.mapped("table.field.event.payload", "payload", use{types: payloadTypes, payload: true})
	r.timestamp()
	if version, _ := r.mapped("table.field.event.schema.version", "", use{types: []string{"int32"}}); version != "" {
		f.VersionFrom = r.carry(version)
	}
	// Debezium does not send the type, so its column need not exist.
	if s.Type = r.text(r.prefix+"table.field.event.type", "type"); r.table.columns[s.Type].Type == "" {
		s.Type = s.Route
	}
}

func (r router) key() {
	const option, older = "table.field.event.key", "table.field.event.payload.id"
	var u use
	if r.table.columns == nil && r.expectsBytes("key.converter", false) {
		u.types = []string{"bytes"}
	}
	fallback := r.text(r.prefix+older, "aggregateid")
	r.Source.Key, r.Format.Key = r.mapped(option, fallback, u)
	_, exists := r.table.columns[fallback]
	if r.version <= last1x && r.Source.Key != fallback && (exists && r.Format.Key.Optional || r.table.columns == nil) {
		r.differs(r.prefix+option, "if column %q is NULL, Debezium %s takes the key from %q, if that exists; Outrider sends a null key", r.Source.Key, r.version, fallback)
	}
	if r.version < 102 { // the key's schema is fixed
		r.Format.Key = config.DebeziumColumn{Type: "string", Precision: 6}
	}
}

func (r router) timestamp() {
	const option = "table.field.event.timestamp"
	name, column := r.mapped(option, "", use{types: []string{"timestamp", "timestamptz", "int64"}, unsent: true})
	switch {
	case name == "" || r.server: // Debezium Server does not pass the timestamp on
		return
	case column.Type == "timestamptz" || column.Type == "int64" && r.version >= 101 || r.isSet(timeMode, "adaptive", "adaptive_time_microseconds", "microseconds", "nanoseconds"):
		r.differs(r.prefix+option, "Debezium %s fails on the type or time.precision.mode of column %q; Outrider uses the column as the record's timestamp", r.version, name)
	case column.Type == "timestamp" && column.Precision > 3 && r.version < 101:
		r.differs(r.prefix+option, "Debezium %s sends microseconds as the record's timestamp; Outrider sends milliseconds", r.version)
	}
	r.Source.Timestamp = name
}

// carry maps a column to an event header, and returns that header's name.
// The prefix avoids the names that Outrider reserves.
func (r router) carry(column string) string {
	header := carriedPrefix + column
	r.Source.HeaderColumns = appendNew(r.Source.HeaderColumns, header+"="+column)
	return header
}

const carriedPrefix = "column_"

// Debezium ignores the alias if more parts follow it.
var placementForm = regexp.MustCompile(`^([^:=]+?)\s*:\s*(?i:(header|envelope|partition))\s*(?::\s*([^:]*)|(?::[^:]*){2,})?$`)

func (r router) placements() {
	option := r.prefix + "table.fields.additional.placement"
	required := r.flag(r.prefix+"table.fields.additional.error.on.missing", true)
	required = r.choice(r.prefix+"table.field.additional.missing", "error", "ignore") == "error" && required
	entries := r.list(option)
	if r.version < 102 && !slices.ContainsFunc(entries, func(entry string) bool { return strings.HasSuffix(entry, ":eventType") }) {
		entries = slices.Insert(entries, 0, r.text(r.prefix+"table.field.event.type", "type")+":envelope:eventType")
	}
	for _, entry := range entries {
		parts := placementForm.FindStringSubmatch(entry)
		if parts == nil {
			r.refuse(option, "%q is not COLUMN:PLACE[:ALIAS] with the place header, envelope or partition", entry)
			continue
		}
		name, field := parts[1], config.DebeziumField{Place: strings.ToLower(parts[2]), Name: parts[3]}
		// A missing envelope column is refused, because it would still cause an envelope.
		if _, exists := r.table.columns[name]; !exists && r.table.columns != nil && !required && field.Place != "envelope" {
			r.warn("column %q does not exist, and was omitted", name)
			continue
		}
		u := use{additional: true}
		if field.Place == "partition" {
			if u = (use{types: []string{"int32"}}); r.server {
				r.differs(option, "Debezium Server can ignore the partition column %q; Outrider applies it on Kafka", name)
			}
		}
		if field.Name == "" {
			field.Name = name
		}
		field.From, field.Column = r.carry(name), r.table.describe(option, name, u)
		r.Format.Fields = append(r.Format.Fields, field)
	}
}

func (r router) expansion() {
	const expand, adjustment = "table.expand.json.payload", "field.name.adjustment.mode"
	options := &config.DebeziumExpansion{
		Name:            r.Source.Payload,
		KeepNulls:       r.choice(r.prefix+"table.json.payload.null.behavior", "ignore", "optional_bytes") != "ignore",
		KeepEmptyArrays: r.choice(r.prefix+"table.json.payload.empty.array.behavior", "ignore", "optional_string") != "ignore",
	}
	mode := r.text(r.prefix+adjustment, "none")
	if !r.flag(r.prefix+expand, false) {
		return
	}
	if r.Format.Expand = options; mode != "none" {
		r.differs(r.prefix+adjustment, "Outrider does not rename the payload's members whose names are not valid in Avro")
	}
	if r.version < 300 {
		r.warn("payloads are expanded as in Debezium %s; version %s can differ for nulls and arrays", newest, r.version)
	}
}

func (r router) topic() {
	const anyValue = "(?<routedByValue>.*)"
	value := "{aggregate_type}"
	if r.version < 100 {
		value = "{aggregate_type|lower}"
	}
	option := r.prefix + "route.topic.regex"
	pattern := r.text(option, anyValue)
	replacement, _ := r.replacement(option, pattern, r.prefix+"route.topic.replacement", "outbox.event.${routedByValue}")
	if wholeValue.MatchString(pattern) {
		parts := placeholder.Split(replacement, -1)
		for i, part := range parts {
			parts[i] = yamltext.LiteralTarget(part)
		}
		r.To = strings.Join(parts, value)
	} else {
		r.To, r.Format.TopicRegex, r.Format.TopicReplacement = value, pattern, replacement
	}
}

var (
	// wholeValue matches a pattern whose only group is the whole text.
	wholeValue = regexp.MustCompile(`^\^?(?:\((?:\?<\w+>)?\.\*\)|\.\*)\$?$`)
	// javaReference matches an escape, a group reference or a placeholder in a replacement string.
	javaReference = regexp.MustCompile(`\\.|\$(\d|\{[^${}]+})?`)
	// externalName matches a placeholder that is unlikely to be a misspelled group.
	externalName = regexp.MustCompile(`^[A-Z0-9_]+$|^[a-z]\w*[:._]`)
)

// replacement converts a replacement string from Java's syntax to Go's, and reports whether the pattern is valid.
func (s *settings) replacement(patternOption, pattern, option, fallback string) (string, bool) {
	compiled, err := s.compile(pattern, "")
	if err != nil {
		s.refuse(patternOption, "%v; only RE2 syntax is supported", err)
		s.read[option] = true
		return "", false
	}
	if text := s.resolved(option); text != "" {
		fallback = text
	}
	return javaReference.ReplaceAllStringFunc(fallback, func(reference string) string {
		group := strings.Trim(reference, "${}")
		switch {
		case reference[0] == '\\':
			return reference[1:]
		case compiled.SubexpIndex(group) >= 0 || len(reference) == 2 && int(group[0]-'0') <= compiled.NumSubexp():
			return "${" + group + "}"
		case len(reference) > 2 && externalName.MatchString(group) && !strings.HasPrefix(group, "routedBy"):
			return s.variableFor(option, reference)
		}
		s.refuse(option, "%q is not a group of %s, so Debezium fails on every event", reference, s.spelled(patternOption))
		return ""
	}), true
}
