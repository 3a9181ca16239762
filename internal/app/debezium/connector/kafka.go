package connector

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/config"
)

const producer = "producer.override."

func (c *conversion) producer() {
	k := &c.Kafka
	if brokers := cmp.Or(c.options.Brokers, c.raw(producer+"bootstrap.servers")); !strings.Contains(brokers, "${") {
		for _, broker := range splitList(brokers) {
			if _, address, ok := strings.Cut(broker, "://"); ok {
				broker = address
			}
			k.Brokers = append(k.Brokers, broker)
		}
	}
	if len(k.Brokers) == 0 {
		c.variable("KAFKA_BROKER", "the host:port of a broker")
	}
	k.Compression = c.choice(producer+"compression.type", "none", "gzip", "snappy", "lz4", "zstd")
	if value := c.resolved(producer + "max.request.size"); value != "" {
		if size, err := strconv.Atoi(value); err == nil {
			k.MaxMessageBytes = config.Size(min(max(size, 512), 1<<30))
		} else {
			c.warn("max.request.size is not a number; to limit the size of events, set kafka.max_message_bytes")
		}
	}
	c.choice(producer+"partitioner.class", "org.apache.kafka.clients.producer.internals.DefaultPartitioner")
	c.choice(producer+"partitioner.ignore.keys", "false")
	c.choice("exactly.once.source.support", "disabled", "preparing")
	c.security()
	c.topicCreation()
}

func (c *conversion) security() {
	protocol := c.choice(producer+"security.protocol", "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")
	if strings.HasSuffix(protocol, "SSL") {
		c.Kafka.TLS = &config.TLS{}
	}
	if names := c.rest(producer + "ssl."); len(names) > 0 {
		c.warn("%q cannot be converted; if you use a private CA or client certificates, add PEM files under kafka.tls", names)
	}
	if strings.HasPrefix(protocol, "SASL") {
		if c.raw(producer+"sasl.mechanism") == "" {
			c.refuse(producer+"sasl.mechanism", "the default, GSSAPI, is not supported")
		}
		c.Kafka.SASL = &config.SASL{Mechanism: c.choice(producer+"sasl.mechanism", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "AWS_MSK_IAM")}
		if c.rest(producer + "sasl."); c.Kafka.SASL.Mechanism == "AWS_MSK_IAM" {
			c.warn("Outrider signs in to MSK with the workload's role; set other credentials under kafka.sasl.aws")
			return
		}
		c.variable("OUTRIDER_BROKER_USER", "the user name in sasl.jaas.config")
		c.variable("OUTRIDER_BROKER_PASSWORD", "the password in sasl.jaas.config")
	}
}

func (c *conversion) topicCreation() {
	const group = "topic.creation.default."
	t := &config.TopicCreation{Partitions: c.count(group + "partitions"), ReplicationFactor: c.count(group + "replication.factor")}
	for _, name := range c.rest(group) {
		if setting := strings.TrimPrefix(name, group); setting != "include" && setting != "exclude" { // the default group has every topic
			t.Configs = append(t.Configs, setting+"="+c.deferred(name, ""))
		}
	}
	if !c.flag("topic.creation.enable", true) || c.raw(group+"partitions") == "" {
		t = &config.TopicCreation{ByBroker: true}
	}
	c.Kafka.CreateTopics = t
}
