package connector

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// defined matches the options of Debezium and Kafka Connect that do not affect the records, unless
// another part of this package finds that they do for this table.
var defined = anyOf(`
	tasks\.max.* config\.action\.reload errors\..* offsets?\..* .*plugin\.version transaction\.(boundary.*|topic|metadata\.factory)
	(producer|consumer|admin)\.override\..* predicates(\..*)? (key|value|header)\.converter\..* topic\.creation\..*
	max\.(batch|queue)\.size.* poll\.(dispatch\.)?interval\.ms status\.update\.interval\.ms query\.fetch\.size retriable\..* queue\..*
	heartbeat\.(interval\.ms|action\.query|topics\.prefix) topic\.(heartbeat\..*|cache\.size|transaction|delimiter|naming\.strategy)
	tombstones\.on\.delete include\.(schema\.(changes|comments)|unknown\.datatypes|query) provide\.transaction\.metadata
	(legacy\.|incremental\.)?snapshot\..* signal\..* notification\..* streaming\.delay\.ms read\.only min\.row\.count\.to\.stream\.results
	slot\.(max\.retries|retry\.delay\.ms|failover|stream\.params|name|drop\.on\.stop) plugin\.name publication\.(name|autocreate\.mode)
	publish\.via\.partition\.root flush\.lsn\.source lsn\.flush\..* xmin\..* replica\.identity\.autoset\.values
	(decimal|hstore|interval|truncate|binary|bigint\.unsigned|inconsistent\.schema)\.handling\.mode time\.precision\.mode money\.fraction\.digits
	event\.(processing|converting|deserialization)\.failure\.handling\.mode enable\.time\.adjuster (toasted|unavailable)\.value\.placeholder
	(table|schema|database|column)\.((in|ex)clude\.list|(white|black)list) table\.ignore\.builtin column\.(mask|truncate)\..*
	(column|datatype)\.propagate\.source\.type (schema|field)\.name\.adjustment\.mode sanitize\.field\.names
	schema\.(refresh\.mode|history\.internal.*) (database|driver)\..* message\.(key\.columns|prefix\..*) skip\.messages\.without\.change
	binlog\.(buffer\.size|net\..*) gtid\..* connect\.(keep\.alive.*|timeout\.ms) connector\.adapter ddl\.parser\..* use\.nongraceful\.disconnect
	connection\.validation\.timeout\.ms executor\.shutdown\.timeout\.ms guardrail\..* statistics\..* resolve\.create\..* record\.processing\..*
	source\.struct\.version sourceinfo\.struct\.maker custom\.(metric\.tags|sanitize\.pattern|retriable\.exception) openlineage\..* internal\..*
`)

// omissions are the options that ask for something that Outrider does not do.
var omissions = []struct {
	name     string
	harmless []string
	effect   string
}{
	{"heartbeat.interval.ms", []string{"0"}, "Outrider sends nothing to Debezium's heartbeat topic; its slot advances without heartbeats"},
	{"heartbeat.action.query", nil, "Outrider does not run this statement"},
	{"provide.transaction.metadata", []string{"false"}, "Outrider sends no BEGIN and END records to the transaction topic"},
	{"signal.data.collection", nil, "Outrider does not act on signals, such as requests for a snapshot"},
	{"notification.enabled.channels", nil, "Outrider sends no notifications"},
	{"errors.tolerance", []string{"none"}, skipsNothing},
	{"event.processing.failure.handling.mode", []string{"fail"}, skipsNothing},
	{"message.prefix.include.list", nil, "Outrider does not send logical decoding messages to the message topic"},
	{"topic.creation.groups", []string{"default"}, "Outrider creates all topics with the default group's settings; create the topics of other groups beforehand"},
	{producer + "interceptor.classes", nil, "Outrider runs no interceptors, so the headers that they add, such as traceparent, are missing"},
}

const skipsNothing = "Debezium skips an event that it cannot convert; Outrider marks it FAILED, which blocks its key until you retry or discard it"

// remainingOptions judges the options that no other step has read. The columns must be known.
func (c *conversion) remainingOptions() {
	for _, o := range omissions {
		if c.isSet(o.name, o.harmless...) {
			c.differs(o.name, "%s", o.effect)
		}
	}
	if slices.Contains(c.list("skipped.operations"), "c") {
		c.refuse("skipped.operations", "skips inserts, which are the events")
	}
	c.choice("exactly.once.support", "requested")
	c.plugins("converters", "a column that one of these converters handles is sent in Debezium's standard form instead")
	c.plugins("post.processors", "Outrider does not run them, and sends each row as it was inserted")
	c.columnOptions()
	c.schemaOptions()

	undefined := slices.Collect(maps.Keys(c.retired))
	for _, name := range c.rest("") {
		if defined.MatchString(name) || c.values[name] == "" {
			c.Ignored = append(c.Ignored, c.spelled(name))
		} else {
			undefined = append(undefined, name)
		}
	}
	for i, name := range undefined {
		undefined[i] = c.spelled(name)
	}
	if slices.Sort(undefined); len(undefined) > 0 {
		c.warn("Debezium %s does not define %q, so these lines have no effect there or here, and can be deleted", c.version, undefined)
	}
	slices.Sort(c.Ignored)
}

// plugins reports an option that lists Java classes, each with options under its own prefix.
func (c *conversion) plugins(option, effect string) {
	for _, alias := range splitList(c.raw(option)) {
		c.differs(option, "%s", effect)
		c.rest(alias + ".")
		c.rest(option + "." + alias + ".")
	}
}

// matchesAny applies one of Debezium's lists of patterns, which ignore case. A pattern that
// cannot be evaluated gives the result ifUnknown.
func (s *settings) matchesAny(patterns, name string, ifUnknown bool) bool {
	if s.patternWork > maxPatternWork {
		return ifUnknown
	}
	return slices.ContainsFunc(splitList(patterns), func(pattern string) bool {
		compiled, err := s.compile("(?i)^(?:"+pattern+")$", name)
		if err != nil || isDeferred(name) || isDeferred(pattern) || placeholder.MatchString(pattern) {
			return ifUnknown
		}
		return compiled.MatchString(name)
	})
}

// columnOptions refuses the options that hide a column that Outrider would send.
func (c *conversion) columnOptions() {
	for _, option := range c.names("column.") {
		for _, used := range c.table.used {
			name, patterns := c.Source.Table+"."+used, c.values[option]
			switch kind, _, _ := strings.Cut(option[len("column."):], "."); kind {
			case "mask", "truncate":
				if c.matchesAny(patterns, name, true) {
					c.refuse(option, "applies to column %q, which Outrider would send in full", used)
				}
			case "exclude", "blacklist":
				if c.matchesAny(patterns, name, true) {
					c.refuse(option, "hides column %q, which the event router uses", used)
				}
			case "include", "whitelist":
				if patterns != "" && !c.matchesAny(patterns, name, true) {
					c.refuse(option, "hides column %q, which the event router uses", used)
				}
			}
		}
	}
}

var notInAvroName = regexp.MustCompile(`[^\w.]`)

// schemaOptions reports the options that change a schema, if the records contain one.
func (c *conversion) schemaOptions() {
	f := &c.Format
	const withSchema = "json-with-schema"
	for _, option := range []string{"column.propagate.source.type", "datatype.propagate.source.type"} {
		if c.isSet(option) && slices.Contains([]string{f.KeyConverter, f.ValueConverter, f.HeaderConverter}, withSchema) {
			c.differs(option, "schemas lack the __debezium.source.column parameters; if the key's schema has them, keys move to other partitions")
		}
	}
	for _, option := range []string{"field.name.adjustment.mode", "sanitize.field.names"} {
		if c.isSet(option, "none", "false") && slices.ContainsFunc(c.table.used, notInAvroName.MatchString) {
			c.refuse(option, "renames a column that the event router uses; remove it, and name the columns as the table does")
		}
	}
	if f.ValueConverter != withSchema || !f.HasEnvelope() {
		return
	}
	const adjustment, named = "schema.name.adjustment.mode", "the envelope's schema is named %s.AGGREGATE_TYPE.Value; change schema_prefix if Debezium's records have another name"
	adjusted := c.isSet(adjustment, "none") || c.version <= last1x && c.values[adjustment] == ""
	if adjusted && (notInAvroName.MatchString(f.SchemaPrefix) || c.isSet(adjustment, "avro")) {
		c.differs(adjustment, named, f.SchemaPrefix)
	}
	for _, option := range []string{"topic.naming.strategy", "topic.delimiter"} {
		if c.isSet(option, ".") {
			c.differs(option, named, f.SchemaPrefix)
		}
	}
	if c.version < 102 {
		c.differs("value.converter", "Debezium %s leaves the envelope's schema unnamed; Outrider names it", c.version)
	}
}
