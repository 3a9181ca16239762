package config

import (
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/sinkkit/kafkakey"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/route"
)

// Kafka configures the connection and the producer.
type Kafka struct {
	// List of bootstrap brokers, each as `host:port`.
	Brokers []string `yaml:"brokers" needed:"true" items:"host:port"`

	// Client ID reported to the brokers.
	ClientID string `yaml:"client_id" default:"outrider"`

	// Compression codec for record batches.
	Compression string `yaml:"compression" default:"none" enum:"none|gzip|snappy|lz4|zstd"`

	// Time that the producer waits for more records before it sends a batch.
	Linger time.Duration `yaml:"linger" default:"0s" max:"1m"`

	// Maximum time to wait for a record to be acknowledged.
	DeliveryTimeout time.Duration `yaml:"delivery_timeout" default:"30s" min:"100ms" max:"1h"`

	// Maximum uncompressed size of a record, including its key and headers.
	MaxMessageBytes Size `yaml:"max_message_bytes" means:"the topic's limit; with compression, the broker decides" min:"512" max:"1GiB"`

	// Maximum age of cached topic metadata.
	TopicRefresh time.Duration `yaml:"topic_refresh" default:"1m" min:"1s" max:"24h"`

	// Hash that assigns keys to partitions. `java` (murmur2) is compatible with the Java client
	// and Debezium, `fnv` with Sarama, and `crc32` with the default of librdkafka.
	Partitioner string `yaml:"partitioner" default:"java" enum:"java|fnv|crc32"`

	// Event header that holds the number of the partition, such as an item of `table.header_columns`.
	// `partitioner` applies if it is missing, empty or -1. An event with any other value that is not
	// a partition number becomes FAILED.
	PartitionHeader string `yaml:"partition_header" means:"partitioner applies"`

	// Serialization of the record key. `bytes` decodes the hexadecimal or UUID text of a binary column.
	// `int64` and `int32` match Kafka's LongSerializer and IntegerSerializer. `none` sends no key, but
	// keeps the events of a key in order on one partition. An event whose key cannot be converted becomes FAILED.
	KeyFormat string `yaml:"key_format" default:"text" enum:"text|bytes|int64|int32|none"`

	// Record timestamp: the time of sending, or the event's creation time. Topic retention counts
	// from it, so with `created`, Kafka can delete old events right after delivery, for example
	// after an outage. It can also reject timestamps an hour ahead of its clock. The `created_at`
	// header is sent in both cases.
	Timestamp string `yaml:"timestamp" default:"sent" enum:"sent|created"`

	// Record format. `headers` sends the payload as the value and the metadata as headers.
	// `cloudevents` is CloudEvents binary mode (attributes as headers). `cloudevents-json` is
	// structured mode (one JSON object).
	Format string `yaml:"format" default:"headers" enum:"headers|cloudevents|cloudevents-json"`

	// URI that identifies the sender in the CloudEvents `source` attribute.
	Source string `yaml:"event_source" default:"/outrider"`

	// Filter for events to send as tombstones, such as `type:CustomerDeleted`. A tombstone has a
	// null value and deletes its key from a compacted topic. The syntax is that of `match`.
	Tombstones *route.Match `yaml:"tombstones" means:"none"`

	// Sends the records that Debezium's outbox event router would send, instead of `format`.
	// `outrider import debezium` generates this block.
	Debezium *Debezium `yaml:"debezium" means:"format applies"`

	// Creates a missing topic when an event needs it.
	CreateTopics *TopicCreation `yaml:"create_topics" means:"topics must exist"`

	// Overrides for specific topics. The first matching entry applies.
	PerTopic []KafkaTopics `yaml:"per_topic" means:"none"`

	// Enables TLS and verifies the server's certificate and host name. `tls: {}` uses the system's
	// CA certificates.
	TLS *TLS `yaml:"tls" means:"no encryption"`

	// SASL authentication.
	SASL *SASL `yaml:"sasl" means:"no authentication"`
}

// KafkaTopics overrides settings for matching topics.
type KafkaTopics struct {
	// Topic name pattern. `*` matches any text and `?` matches one character.
	Topics string `yaml:"topics" needed:"true"`

	// Record format for these topics.
	Format string `yaml:"format" means:"kafka.format" enum:"headers|cloudevents|cloudevents-json"`

	// Record timestamp for these topics.
	Timestamp string `yaml:"timestamp" means:"kafka.timestamp" enum:"sent|created"`

	// Partitioner for these topics.
	Partitioner string `yaml:"partitioner" means:"kafka.partitioner" enum:"java|fnv|crc32"`
}

func (c *Kafka) traits() sinkTraits {
	return sinkTraits{
		schemes: []string{"kafka"}, urlForm: "kafka://host:9092/topic",
		starter: `kafka:
      brokers: {{list .Brokers}}
{{- if eq .KeyFormat "bytes"}}
      # The key column is binary. With text, its bytes would be sent as hexadecimal digits.
      key_format: bytes
{{- end}}
{{- if and .Partitioner (ne .Partitioner "java")}}
      # Sends each key to the same partition as the publisher's Kafka client.
      partitioner: {{.Partitioner}}
{{- end}}
      # tls: {}
      # sasl: {mechanism: SCRAM-SHA-512, user: outrider, password: {env: KAFKA_PASSWORD}}`,
		tls: &c.TLS, timeoutKey: "delivery_timeout", timeout: c.DeliveryTimeout, targetProblem: kafkaTopicProblem,
		limits:      relay.Limits{Linger: c.Linger},
		cloudEvents: isCloudEvents(c.Format) || slices.ContainsFunc(c.PerTopic, func(t KafkaTopics) bool { return isCloudEvents(t.Format) }),
	}
}

func (c *Kafka) check(k *checker, path string, d *Destination) {
	k.addresses(path+".brokers", c.Brokers, "set them under sasl in a configuration file")
	k.sasl(path+".sasl", c)
	k.topicCreation(path+".create_topics", c.CreateTopics)
	k.tls(path+".tls", c.TLS)
	k.debezium(path+".debezium", d)
	if c.PartitionHeader == noValue { // an answer to adopt
		c.PartitionHeader = ""
	}
	if c.PartitionHeader != "" && c.Debezium != nil {
		k.bad(path+".partition_header", "cannot be combined with debezium; use debezium.fields with place: partition")
	}
	switch key := path + ".key_format"; {
	case !k.sound(key):
	case c.KeyFormat != kafkakey.Text && c.Debezium != nil:
		k.bad(key, "cannot be combined with debezium; use debezium.key_converter")
	case c.KeyFormat == kafkakey.None && c.Tombstones != nil:
		k.bad(key, "is none, but tombstones need a key")
	}
}

func (c *Kafka) applyURL(u sinkURL) error {
	c.Brokers = strings.Split(u.hosts, ",")
	return nil
}

func (c *Kafka) address(target string) string {
	return "kafka://" + strings.Join(c.Brokers, ",") + target
}

func kafkaTopicProblem(t route.Template) string {
	if strings.IndexFunc(literals(t), func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("._-", r))
	}) >= 0 {
		return "a Kafka topic name can contain only ASCII letters, digits, dots, _ and -"
	}
	return ""
}

// oauthTLS returns the TLS settings of the token endpoint, or nil. c can be nil.
func (c *Kafka) oauthTLS() *TLS {
	if c == nil || c.SASL == nil || c.SASL.OAuth == nil {
		return nil
	}
	return c.SASL.OAuth.TLS
}
