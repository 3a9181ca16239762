package connector

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/text/yamltext"
	"github.com/outrider-dev/outrider/sink"
)

// sinkExamples has a valid value for each variable that holds the address of a sink.
var sinkExamples = map[string]string{
	"NATS_URL": "nats://placeholder:1", "REDIS_ADDRESS": "placeholder:1", "RABBITMQ_URL": "amqp://placeholder:1/", "WEBHOOK_URL": "https://placeholder/",
	"PUBSUB_EMULATOR": "placeholder:1", "PUBSUB_REGION": "us-east1", "SINK_REGION": "eu-west-1", "SINK_ENDPOINT": "https://placeholder/",
	"SQS_QUEUE_URL": "https://sqs.eu-west-1.amazonaws.com/123456789012/placeholder",
	"SNS_TOPIC_ARN": "arn:aws:sns:eu-west-1:123456789012:placeholder", "SNS_TOPIC_PREFIX": "arn:aws:sns:eu-west-1:123456789012:",
}

// serverSink converts a sink of Debezium Server other than Kafka. Its options have a prefix.
type serverSink struct {
	*conversion
	prefix string
}

func (c *conversion) destination() {
	const option = "sink.type"
	kind := "kafka"
	if c.server {
		kind = c.text(option, "")
	}
	s := serverSink{c, "sink." + kind + "."}
	switch kind {
	case "kafka":
		c.producer()
	case "nats-jetstream":
		s.nats()
	case "redis":
		s.redis()
	case "rabbitmq":
		s.rabbitMQ()
	case "pubsub":
		s.pubSub()
	case "sqs":
		s.sqs()
	case "sns":
		s.sns()
	case "http":
		s.http()
	default:
		c.refuse(option, "%q is not supported; expected kafka, nats-jetstream, redis, rabbitmq, pubsub, sqs, sns or http", kind)
	}
	if c.Sink != nil {
		s.standardFormat()
	}
	if c.server {
		c.ignore("sink.")
	}
}

// standardFormat adapts the conversion to a sink that has no Debezium format, and reports the result.
func (s serverSink) standardFormat() {
	f := &s.Format
	if f.TopicRegex != "" {
		s.refuse("sink.type", "a regular expression for the topic requires Kafka")
	}
	s.Source.HeaderColumns = nil
	for _, field := range f.Fields {
		if field.Place != "partition" {
			s.Source.HeaderColumns = appendNew(s.Source.HeaderColumns, field.Name+"="+strings.TrimPrefix(field.From, carriedPrefix))
			s.reportRenamed(field)
		}
	}
	s.differs("sink.type", "the key and the additional columns are plain text, in Outrider's standard headers and not in Debezium's; see docs/reference/headers.md")
	var body string
	switch {
	case f.HasEnvelope():
		body = "wraps it in an envelope"
	case f.ValueConverter == "json-with-schema":
		body = `wraps it in {"schema", "payload"}`
	case f.Expand != nil:
		body = "parses and prints it again"
	case f.ValueConverter == "json":
		body = "encodes it as a JSON string"
	case f.Payload.Encoding == "binlog":
		body = "omits the spaces in MySQL's JSON"
	case f.Payload.Encoding != "":
		body = "encodes it as " + f.Payload.Encoding
	}
	if body != "" {
		s.differs("value.converter", "the message's body is the payload column unchanged, whereas Debezium Server %s", body)
	}
	if len(f.AddHeaders) > 0 {
		s.differs("transforms", "InsertHeader requires Kafka, so its headers are missing")
	}
}

// reportRenamed reports an additional column whose name the sink uses for a header of its own.
func (s serverSink) reportRenamed(field config.DebeziumField) {
	column, lower := strings.TrimPrefix(field.From, carriedPrefix), strings.ToLower(field.Name)
	standard := map[string]string{"id": s.Source.ID, "type": s.Source.Type, "aggregate_type": s.Source.Route, "aggregate_id": s.Source.Key}
	taken := isStandardHeader(field.Name) && standard[field.Name] != column
	switch s.prefix {
	case "sink.nats-jetstream.":
		taken = taken || strings.HasPrefix(lower, "nats-")
	case "sink.rabbitmq.":
		taken = taken || field.Name == "CC" || field.Name == "BCC"
	case "sink.pubsub.":
		taken = taken || strings.HasPrefix(lower, "goog")
	case "sink.redis.":
		taken = taken || field.Name == "payload"
	case "sink.http.": // the standard headers have a prefix
		taken = false
	}
	if taken {
		s.differs("sink.type", "column %q is sent as the header %q, because the name %q is reserved and can have another value", column, sink.HeaderPrefix+field.Name, field.Name)
	}
}

// isStandardHeader reports whether every sink renames a custom header of that name.
func isStandardHeader(name string) (renamed bool) {
	event := outrider.Event{Headers: map[string]string{name: ""}}
	sink.Headers(&sink.Message{Record: &outrider.Record{Event: event}}, func(sent, _ string) {
		renamed = renamed || sent == sink.HeaderPrefix+name
	})
	return renamed
}

func (s serverSink) add(lines ...string) { s.Sink = append(s.Sink, lines...) }

// address returns an option's value, or a variable if the file lacks the value or it can contain a secret.
func (s serverSink) address(option, variable string) string {
	if value := s.raw(s.prefix + option); value != "" && !strings.ContainsAny(value, "$@?") {
		return value
	}
	return s.variable(variable, "the value of "+serverPrefix+s.prefix+option)
}

// login converts a user name and a password.
func (s serverSink) login(user, password string) {
	if name := s.deferred(s.prefix+user, ""); name != "" {
		s.add("  user: " + quote(name))
	}
	if s.raw(s.prefix+password) != "" {
		s.variable("OUTRIDER_BROKER_PASSWORD", "the value of "+serverPrefix+s.prefix+password)
		s.add("  password: {env: OUTRIDER_BROKER_PASSWORD}")
	}
}

// unconverted reports the remaining options under a prefix, which the user must replace by hand.
func (s serverSink) unconverted(prefix, advice string) {
	for _, name := range s.rest(s.prefix + prefix) {
		s.warn("%s cannot be converted; %s", s.spelled(name), advice)
	}
}

func (s serverSink) nats() {
	s.add("nats:", "  urls: ["+quote(s.address("url", "NATS_URL"))+"]")
	s.login("auth.user", "auth.password")
	s.unconverted("auth.", "set nats.creds_file, nats.nkey_file or nats.tls")
	if option := s.prefix + "create-stream"; s.isSet(option, "false") {
		s.differs(option, "Outrider does not create the stream")
	}
}

func (s serverSink) redis() {
	s.add("redis:", "  addresses: ["+quote(s.address("address", "REDIS_ADDRESS"))+"]")
	s.login("user", "password")
	if s.flag(s.prefix+"ssl.enabled", false) {
		s.add("  tls: {}")
	}
	if index := s.text(s.prefix+"db.index", "0"); index != "0" {
		s.add("  database: " + url.PathEscape(index))
	}
	s.unconverted("ssl.", "add PEM files under redis.tls")
	s.differs(s.prefix+"message.format", "a stream entry has the field payload and one field per header, and not Debezium's fields")
}

func (s serverSink) rabbitMQ() {
	option := func(name, fallback string) string { return cmp.Or(s.raw(s.prefix+"connection."+name), fallback) }
	scheme, port := "amqp", "5672"
	if s.isSet(s.prefix+"connection.ssl.enabled", "false") {
		scheme, port = "amqps", "5671"
	}
	host, vhost := option("host", "localhost")+":"+option("port", port), option("virtual.host", "/")
	address := scheme + "://" + host + "/" + url.PathEscape(vhost)
	if strings.Contains(host+vhost, "$") || option("uri", "") != "" {
		address = s.variable("RABBITMQ_URL", "the broker as amqp://HOST:PORT/VIRTUAL_HOST")
	}
	s.add("rabbitmq:", "  urls: ["+quote(address)+"]")
	s.login("connection.username", "connection.password")
	key, origin := yamltext.LiteralTarget(s.deferred(s.prefix+"routingKey", "")), s.choice(s.prefix+"routingKey.source", "static", "topic", "key")
	if origin == "topic" || s.flag(s.prefix+"routingKeyFromTopicName", false) {
		key = s.To
	} else if origin == "key" {
		key = "{key}"
	}
	s.To = cmp.Or(yamltext.LiteralTarget(s.deferred(s.prefix+"exchange", "")), s.To) + "/" + key
	if option := s.prefix + "autoCreateRoutingKey"; s.isSet(option, "false") {
		s.differs(option, "Outrider does not create queues")
	}
}

func (s serverSink) pubSub() {
	project := s.deferred(s.prefix+"project.id", "")
	if project == "" {
		project = s.variable("PUBSUB_PROJECT", "the ID of the Google Cloud project")
	}
	s.add("pubsub:", "  project: "+quote(project))
	ordered := s.flag(s.prefix+"ordering.enabled", true)
	if s.raw(s.prefix+"address") != "" { // Debezium Server connects to it without encryption or credentials
		s.add("  emulator: " + quote(s.address("address", "PUBSUB_EMULATOR")))
	} else if s.add("  default_credentials: true"); s.raw(s.prefix+"region") != "" {
		s.add("  region: " + quote(s.text(s.prefix+"region", "")))
	} else if ordered {
		s.add("  region: " + quote(s.variable("PUBSUB_REGION", "a Google Cloud region, the same for all relays, because only one region keeps a key's order")))
	}
	if !ordered {
		s.add("  ordering_keys: false")
	} else if option := s.prefix + "ordering.key"; s.isSet(option) {
		s.differs(option, "the ordering key is the event's key, so events with different keys can overtake each other")
	}
}

func (s serverSink) http() {
	s.add("http: {}")
	s.To = s.address("url", "WEBHOOK_URL")
	s.warn("Outrider sends only to public addresses, unless http.allow lists others")
	s.unconverted("authentication.", "set http.secrets or http.headers")
}
