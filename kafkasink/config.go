package kafkasink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"log/slog"
	"math"
	"net"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/sinkkit/kafkakey"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

// Config sets up a Sink.
type Config struct {
	// Brokers are addresses, host:port, from which the cluster is found.
	// Needed.
	Brokers []string

	// ClientID names this client to the brokers. Default "outrider".
	ClientID string

	// Topics make the topic of a message that comes without one, and are
	// looked up by Check where they do not depend on the event.
	Topics route.Rules

	// Compression is none, gzip, snappy, lz4 or zstd. Default "none".
	Compression string

	// Linger is how long a batch waits for company. Default 0: none waits;
	// what arrives while a request is under way goes with the next one.
	Linger time.Duration

	// DeliveryTimeout is how long a message may take from the client's hands
	// to its acknowledgement. What has no answer by then is reported Unknown,
	// or NotSent if nothing was sent at all. Default 30s.
	DeliveryTimeout time.Duration

	// MaxMessageBytes is the largest record, with its key and headers and the
	// overhead of its batch, before compression. Default 0: what the topic's
	// max.message.bytes and segment.bytes allow; those two hold in any case.
	// With Compression, or if they cannot be read, the broker decides whether a record fits.
	MaxMessageBytes int

	// TopicRefresh is how old what is known of a topic may become before it
	// is looked up again, beside the sending. Default 1m.
	TopicRefresh time.Duration

	// Partitioner says how a key chooses its partition:
	//
	//	java   murmur2, as the Java client, Kafka Connect and Debezium do
	//	       (librdkafka's murmur2_random)
	//	fnv    FNV-1a, as Sarama does by default
	//	crc32  CRC-32, as librdkafka does by default (consistent_random)
	//
	// Default "java". A message without a key, of an unordered event, goes to
	// one partition until a batch is full and then to another, in all three.
	Partitioner string

	// PartitionHeader names an event header that holds the number of the partition. Partitioner
	// applies if it is missing, empty or -1. Any other value that is not a partition number rejects
	// the message. It cannot be combined with an Encoder. Default: none.
	PartitionHeader string

	// KeyFormat is how the key of an event becomes the key of its record:
	//
	//	text   the key unchanged
	//	bytes  the bytes that the key spells as hexadecimal digits or as a UUID
	//	int64  a decimal key as 8 big-endian bytes, like Kafka's LongSerializer
	//	int32  a decimal key as 4 big-endian bytes, like Kafka's IntegerSerializer
	//	none   no key
	//
	// Default "text". Partitioner hashes the result. With none, it hashes the text, so that
	// the events of a key stay in order. A key that cannot be converted rejects its message.
	// An Encoder requires text, and Tombstones cannot be combined with none.
	KeyFormat string

	// Timestamp says what a record's timestamp is, from which on its topic keeps
	// it for retention.ms:
	//
	//	sent     the time of sending
	//	created  Record.CreatedAt, which consumers that go by event time may
	//	         want: the topic then deletes what was acknowledged and is older
	//	         than its retention, as after a long outage, and refuses what
	//	         is an hour ahead of the broker's clock
	//
	// Default "sent". The header created_at has the other one in any case.
	Timestamp string

	// Format is how an event becomes a record:
	//
	//	headers           the payload, with the headers of sink.Headers
	//	cloudevents       the payload, with the attributes of CloudEvents 1.0 as
	//	                  headers, ce_id and so on (binary mode)
	//	cloudevents-json  one JSON object with attributes and payload (structured
	//	                  mode)
	//
	// Default "headers".
	Format string

	// Source is the attribute source of CloudEvents: a URI that says who sends.
	// Default "/outrider".
	Source string

	// Tombstones picks events that are sent without a value: of their key a
	// compacted topic keeps nothing, in time. nil: none. An event whose payload is
	// empty is none by itself.
	Tombstones *route.Match

	// Encoder, if not nil, builds the records of all topics instead of Format.
	Encoder Encoder

	// CreateTopics, if not nil, creates a missing topic when a message needs it.
	CreateTopics *TopicCreation

	// PerTopic are settings for some topics. The first that matches counts, and what it
	// leaves out is as above.
	PerTopic []TopicSettings

	// TLS is how connections are encrypted. nil: they are not.
	TLS *sink.TLS

	// SASL is how the client logs in. nil: it does not.
	SASL *SASL

	// Logger takes what the client library has to say, from warnings up. Repetitions are logged
	// at the debug level.
	// nil: nobody.
	Logger *slog.Logger

	// dial replaces the plain connection in tests.
	dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// TopicSettings are for the topics whose names match.
type TopicSettings struct {
	// Topics is a name, in which * stands for any text and ? for one letter. Needed.
	Topics string

	// As in Config.
	Format, Timestamp, Partitioner string
}

func (c Config) withDefaults() Config {
	c.Brokers = slices.Clone(c.Brokers)
	c.Topics = slices.Clone(c.Topics)
	if c.ClientID == "" {
		c.ClientID = "outrider"
	}
	if c.Compression == "" {
		c.Compression = "none"
	}
	if c.DeliveryTimeout == 0 {
		c.DeliveryTimeout = 30 * time.Second
	}
	if c.TopicRefresh == 0 {
		c.TopicRefresh = time.Minute
	}
	if c.Partitioner == "" {
		c.Partitioner = "java"
	}
	c.KeyFormat = cmp.Or(c.KeyFormat, kafkakey.Text)
	if c.Timestamp == "" {
		c.Timestamp = "sent"
	}
	if c.Format == "" {
		c.Format = "headers"
	}
	c.PerTopic = slices.Clone(c.PerTopic)
	for i := range c.PerTopic {
		t := &c.PerTopic[i]
		t.Format, t.Timestamp, t.Partitioner = cmp.Or(t.Format, c.Format), cmp.Or(t.Timestamp, c.Timestamp), cmp.Or(t.Partitioner, c.Partitioner)
	}
	if c.Source == "" {
		c.Source = "/outrider"
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.dial == nil {
		c.dial = (&net.Dialer{Timeout: min(10*time.Second, c.DeliveryTimeout)}).DialContext
	}
	return c
}

func (c Config) validate() error {
	var errs []error
	bad := func(field, format string, args ...any) {
		errs = append(errs, fmt.Errorf("%s %s", field, fmt.Sprintf(format, args...)))
	}
	if len(c.Brokers) == 0 {
		bad("Brokers", "is required")
	}
	for i, b := range c.Brokers {
		if _, _, err := net.SplitHostPort(b); err != nil || strings.Contains(b, "@") {
			bad(fmt.Sprintf("Brokers[%d]", i), "is %q; expected host:port", redact.URL(b))
		}
	}
	if _, ok := codecs[c.Compression]; !ok {
		bad("Compression", "is %q; expected none, gzip, snappy, lz4 or zstd", c.Compression)
	}
	for i, t := range append([]TopicSettings{{"all", c.Format, c.Timestamp, c.Partitioner}}, c.PerTopic...) {
		at := ""
		if i > 0 {
			at = fmt.Sprintf("PerTopic[%d].", i-1)
		}
		if _, err := path.Match(t.Topics, ""); err != nil || t.Topics == "" {
			bad(at+"Topics", "is %q; expected a topic name, optionally with the wildcards * and ?", t.Topics)
		}
		if _, ok := partitioners[t.Partitioner]; !ok {
			bad(at+"Partitioner", "is %q; expected java, fnv or crc32", t.Partitioner)
		}
		if t.Timestamp != "sent" && t.Timestamp != "created" {
			bad(at+"Timestamp", "is %q; expected sent or created", t.Timestamp)
		}
		if t.Format != "headers" && t.Format != "cloudevents" && t.Format != "cloudevents-json" {
			bad(at+"Format", "is %q; expected headers, cloudevents or cloudevents-json", t.Format)
		}
	}
	switch {
	case !slices.Contains(kafkakey.Formats, c.KeyFormat):
		bad("KeyFormat", "is %q; expected text, bytes, int64, int32 or none", c.KeyFormat)
	case c.KeyFormat != kafkakey.Text && c.Encoder != nil:
		bad("KeyFormat", "cannot be combined with Encoder, which builds the key")
	case c.KeyFormat == kafkakey.None && c.Tombstones != nil:
		bad("KeyFormat", "is none, but Tombstones need a key")
	}
	if c.PartitionHeader != "" && c.Encoder != nil {
		bad("PartitionHeader", "cannot be combined with Encoder, which chooses the partition")
	}
	if _, err := url.Parse(c.Source); err != nil {
		bad("Source", "is %q; expected a URI", c.Source)
	}
	if c.Linger < 0 || c.Linger > time.Minute {
		bad("Linger", "is %v; expected 0 to 1m", c.Linger)
	}
	if c.DeliveryTimeout < 100*time.Millisecond {
		bad("DeliveryTimeout", "is %v; expected at least 100ms", c.DeliveryTimeout)
	}
	if c.TopicRefresh < 0 {
		bad("TopicRefresh", "is %v; expected a positive duration", c.TopicRefresh)
	}
	if c.MaxMessageBytes != 0 && (c.MaxMessageBytes < 512 || c.MaxMessageBytes > 1<<30) {
		bad("MaxMessageBytes", "is %d; expected 0 or 512 to 1073741824", c.MaxMessageBytes)
	}
	if c.SASL != nil {
		errs = append(errs, c.SASL.validate())
	}
	for _, name := range c.Topics.Constants() {
		if err := checkName(name); err != nil {
			bad("Topics", "has a rule with an invalid target: %v", err)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("kafkasink: config: %s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return nil
}

var codecs = map[string]kgo.CompressionCodec{
	"none":   kgo.NoCompression(),
	"gzip":   kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(),
	"lz4":    kgo.Lz4Compression(),
	"zstd":   kgo.ZstdCompression(),
}

// of are the settings of a topic.
func (c *Config) of(topic string) TopicSettings {
	for _, t := range c.PerTopic {
		if ok, _ := path.Match(t.Topics, topic); ok { // the pattern was looked at
			return t
		}
	}
	return TopicSettings{topic, c.Format, c.Timestamp, c.Partitioner}
}

// perTopic is a partitioner that asks the settings of each topic.
type perTopic struct{ *Config }

// ForTopic implements kgo.Partitioner.
func (p perTopic) ForTopic(topic string) kgo.TopicPartitioner {
	byKey := partitioners[p.of(topic).Partitioner]().ForTopic(topic)
	if p.KeyFormat == kafkakey.None {
		return byEventKey{pinning{byKey}}
	}
	if p.Encoder != nil || p.PartitionHeader != "" {
		return pinning{byKey}
	}
	return byKey
}

// partitioners all send records without a key to one partition per batch.
var partitioners = map[string]func() kgo.Partitioner{
	"java": func() kgo.Partitioner { return kgo.StickyKeyPartitioner(nil) },
	"fnv":  func() kgo.Partitioner { return kgo.StickyKeyPartitioner(kgo.SaramaCompatHasher(fnv32a)) },
	"crc32": func() kgo.Partitioner {
		return kgo.StickyKeyPartitioner(func(key []byte, n int) int {
			return int(crc32.ChecksumIEEE(key) % uint32(n))
		})
	},
}

func fnv32a(b []byte) uint32 {
	h := fnv.New32a()
	_, _ = h.Write(b)
	return h.Sum32()
}

// options are the client library's, all but those that belong to one client.
func (c Config) options() []kgo.Opt {
	opts := []kgo.Opt{
		kgo.SeedBrokers(c.Brokers...),
		kgo.ClientID(c.ClientID),
		kgo.DisableClientMetrics(),
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerBatchCompression(codecs[c.Compression]),
		kgo.ProducerLinger(c.Linger),
		kgo.RecordPartitioner(perTopic{&c}),
		// The relay bounds what is in flight; a client that blocks in the
		// middle of a call would hold up what it has nothing to do with.
		kgo.MaxBufferedRecords(math.MaxInt32),
		kgo.ProduceRequestTimeout(min(10*time.Second, max(c.DeliveryTimeout, 100*time.Millisecond))),
		// No record retries limit and no RecordDeliveryTimeout: the library
		// counts the latter from the record's timestamp, which is the
		// event's and may lie hours back. Calls have a timer of their own.
		kgo.UnknownTopicRetries(3),
		kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.RetryBackoffFn(func(try int) time.Duration {
			return min(time.Second, 25*time.Millisecond<<min(try, 10))
		}),
	}
	if c.SASL != nil {
		opts = append(opts, kgo.SASL(c.SASL.mechanism()))
	}
	return opts
}
