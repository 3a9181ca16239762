package connector

import (
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/text/yamltext"
	"github.com/outrider-dev/outrider/route"
)

const (
	eventRouter       = "io.debezium.transforms.outbox.EventRouter"
	kafkaTransforms   = "org.apache.kafka.connect.transforms."
	debeziumTransform = "io.debezium.transforms."
	untraced          = "Outrider creates no Debezium spans, and does not add the traceparent header that Debezium adds if tracing is installed"
)

// chain follows a record of the outbox through the connector's transformations.
type chain struct {
	*conversion
	topics topicSet
	routed bool // the event router has been applied
	// emptied is the option that removed the last column from the envelope, which then still wraps the payload.
	emptied string
}

func (c *conversion) transforms() {
	ch := &chain{conversion: c, topics: topicSet{prefix: c.Format.SchemaPrefix, exact: true}}
	aliases := c.list("transforms")
	if len(aliases) > maxTransforms {
		c.refuse("transforms", "lists more than %d transformations", maxTransforms)
		return
	}
	routers := slices.DeleteFunc(slices.Clone(aliases), func(alias string) bool { return c.values["transforms."+alias+".type"] != eventRouter })
	if len(routers) == 0 {
		c.refuse("transforms", "lacks %s; Outrider sends outbox events, not change events", eventRouter)
		return
	}
	for _, alias := range aliases {
		prefix := "transforms." + alias + "."
		applies := c.applies(prefix, ch.topics)
		c.read[prefix+"predicate"], c.read[prefix+"negate"] = true, true
		switch isRouter := slices.Contains(routers, alias); {
		case isRouter && !ch.routed && (applies != notAtAll || alias == routers[len(routers)-1]):
			ch.route(prefix, applies)
		case isRouter, applies == notAtAll: // a router passes on a record that is not a change event
			c.ignore(prefix)
		default:
			ch.apply(prefix, applies)
		}
	}
	if ch.emptied != "" {
		c.refuse(ch.emptied, "leaves an envelope that has only the payload, which Outrider cannot send")
	}
	for _, name := range c.names("transforms.") { // Kafka Connect does not read the options of other aliases
		if !slices.ContainsFunc(aliases, func(alias string) bool { return strings.HasPrefix(name, "transforms."+alias+".") }) {
			c.ignore(name)
		}
	}
}

func (ch *chain) route(prefix string, applies verdict) {
	switch ch.read[prefix+"type"] = true; applies {
	case notAtAll:
		ch.differs(prefix+"predicate", "does not select %s, so Debezium sends plain change events to that topic; Outrider sends routed outbox events", ch.topics.prefix)
	case sometimes:
		ch.warn("%spredicate cannot be evaluated; it was assumed to select every row of the outbox", ch.spelled(prefix))
	default:
	}
	router{ch.conversion, prefix}.convert()
	ch.routed = true
	ch.followTopic()
	// Without tombstone_on_empty, a NULL payload is still a null value, unless an envelope wraps it.
	ch.topics.tombstones = ch.Format.TombstoneOnEmpty || ch.Format.Payload.Optional && !ch.Format.HasEnvelope()
}

func (ch *chain) followTopic() {
	before, _, variable := strings.Cut(ch.To, "{")
	if ch.topics.prefix, ch.topics.exact = before, !variable; ch.Format.TopicRegex != "" {
		ch.topics.prefix, ch.topics.exact = "", false
	}
}

// insertsOnly matches a script that selects change events by their operation alone.
var insertsOnly = regexp.MustCompile(`^(?:value\.op *==+ *['"]\w['"] *\|\| *)*value\.op *==+ *['"]c['"](?: *\|\| *value\.op *==+ *['"]\w['"])*$`)

// keyOrPartition matches the transformations that change only what the event router replaces.
var keyOrPartition = anyOf(`org\.apache\.kafka\.connect\.transforms\.(ValueToKey|(ExtractField|ReplaceField|HoistField|Cast|Flatten)\$Key)
	io\.debezium\.transforms\.partitions\.PartitionRouting`)

// apply converts a transformation other than the event router.
func (ch *chain) apply(prefix string, applies verdict) {
	option, class := prefix+"type", ch.raw(prefix+"type")
	switch {
	case class == debeziumTransform+"tracing.ActivateTracingSpan":
		ch.differs(option, untraced)
	case class == debeziumTransform+"ExtractNewRecordState" && ch.routed:
		if ch.topics.tombstones {
			ch.differs(option, "can drop a record whose value is null, as for a NULL payload; Outrider sends it")
		}
	case class == kafkaTransforms+"Filter" && applies == sometimes && simpleName(ch.values["predicates."+ch.values[prefix+"predicate"]+".type"]) == "RecordIsTombstone" &&
		!ch.isSet(prefix+"negate", "false"):
		ch.differs(option, "drops a record whose value is null, as for a NULL payload; Outrider sends it")
	case class == debeziumTransform+"Filter" && !ch.routed && insertsOnly.MatchString(ch.values[prefix+"condition"]):
	case !ch.routed && keyOrPartition.MatchString(class):
	case applies == sometimes && !ch.routed && isDeferred(ch.table.name):
		ch.refuse(option, "%q has a predicate that can select the outbox, whose name is not known; name it with --table SCHEMA.TABLE", class)
	case applies == sometimes:
		ch.refuse(option, "%q has a predicate that can select some of the events, which is not supported", class)
	case class == kafkaTransforms+"RegexRouter":
		ch.rename(prefix+"regex", prefix+"replacement")
	case class == debeziumTransform+"ByLogicalTableRouter":
		ch.rename(prefix+"topic.regex", prefix+"topic.replacement")
		if !ch.routed && ch.topics.prefix != ch.Format.SchemaPrefix { // it also renames the schema
			ch.Format.SchemaPrefix = ch.topics.prefix
		}
	case class == kafkaTransforms+"InsertHeader":
		ch.Format.AddHeaders = append(ch.Format.AddHeaders, ch.text(prefix+"header", "")+"="+ch.deferred(prefix+"value.literal", ""))
	case class == kafkaTransforms+"DropHeaders":
		ch.dropHeaders(ch.list(prefix + "headers"))
	case class == kafkaTransforms+"HeaderFrom$Value" && ch.routed:
		ch.headersFromEnvelope(prefix)
	case class == kafkaTransforms+"ExtractField$Value" && ch.values[prefix+"field"] == "payload" && (ch.Format.HasEnvelope() || ch.emptied != ""):
		ch.Format.Fields = slices.DeleteFunc(ch.Format.Fields, func(f config.DebeziumField) bool { return f.Place == "envelope" })
		ch.read[prefix+"field"], ch.emptied = true, ""
	default:
		ch.refuse(option, "%q can change or drop events, and Outrider has no equivalent; remove it from transforms if consumers can do without it", class)
	}
	ch.ignore(prefix)
}

// rename applies a transformation that replaces the topic if a pattern matches all of it.
func (ch *chain) rename(patternOption, replacementOption string) {
	pattern := ch.text(patternOption, "")
	if ch.topicMatches(ch.topics, pattern) == notAtAll {
		return
	}
	replacement, ok := ch.replacement(patternOption, pattern, replacementOption, "")
	switch {
	case !ok:
	case ch.topics.exact && !(ch.routed && isDeferred(ch.topics.prefix)):
		constant, err := route.ParseTemplate(yamltext.LiteralTarget(ch.topics.prefix))
		if err == nil {
			constant, err = constant.Rewritten(pattern, replacement)
		}
		if err != nil {
			ch.refuse(patternOption, "%v", err)
		}
		if ch.topics.prefix, _ = constant.Constant(); ch.routed {
			ch.To = yamltext.LiteralTarget(ch.topics.prefix)
		}
	case ch.Format.TopicRegex != "":
		ch.refuse(patternOption, "Outrider applies only one regular expression to the topic; combine this one with the earlier one")
	default:
		ch.Format.TopicRegex, ch.Format.TopicReplacement = pattern, replacement
		ch.followTopic()
	}
}

func (ch *chain) dropHeaders(names []string) {
	f := &ch.Format
	for _, name := range names {
		f.AddHeaders = slices.DeleteFunc(f.AddHeaders, func(entry string) bool { return strings.HasPrefix(entry, name+"=") })
		f.Fields = slices.DeleteFunc(f.Fields, func(field config.DebeziumField) bool { return field.Place == "header" && field.Name == name })
		if name == "id" && ch.routed || strings.HasPrefix(name, "__debezium.context.") {
			f.OmitHeaders = appendNew(f.OmitHeaders, name)
		}
	}
}

// headersFromEnvelope converts HeaderFrom, if its fields are columns in the envelope.
func (ch *chain) headersFromEnvelope(prefix string) {
	f := &ch.Format
	members, headers := ch.list(prefix+"fields"), ch.list(prefix+"headers")
	isMember := func(names ...string) func(config.DebeziumField) bool {
		return func(field config.DebeziumField) bool {
			return field.Place == "envelope" && slices.Contains(names, field.Name)
		}
	}
	for n, name := range members {
		i := slices.IndexFunc(f.Fields, isMember(name))
		if i < 0 || len(headers) != len(members) {
			ch.refuse(prefix+"fields", "%q is not a column in the envelope, or has no header; Outrider cannot read headers from the payload", name)
			return
		}
		f.Fields = append(f.Fields, config.DebeziumField{From: f.Fields[i].From, Place: "header", Name: headers[n], Column: f.Fields[i].Column})
	}
	if ch.choice(prefix+"operation", "copy", "move") == "move" {
		if f.Fields = slices.DeleteFunc(f.Fields, isMember(members...)); !f.HasEnvelope() {
			ch.emptied = prefix + "operation"
		}
	}
}
