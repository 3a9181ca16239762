package embedded

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
)

const kafkaPackage = "org.apache.kafka.common."

// keyFormats has the serializers whose keys the sink can write. Other keys would go to other partitions.
var keyFormats = map[string]string{
	"": "text", "String": "text", "UUID": "text", "ByteArray": "text", "Bytes": "text", "Long": "int64", "Integer": "int32",
}

// jaasOption matches NAME=VALUE in sasl.jaas.config.
var jaasOption = regexp.MustCompile(`([\w.-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([^\s;]+))`)

// listenerName matches a prefix such as PLAINTEXT:// in bootstrap.servers.
var listenerName = regexp.MustCompile(`\w+://`)

// producer has the properties of Java's KafkaProducer.
type producer map[string]string

// refuse names a setting without its value, which can be a secret.
func refuse(setting, instead string) error {
	return outrider.WithHint(fmt.Errorf("the Kafka setting %s has no equivalent in Outrider", setting),
		"set "+instead+" for the destination; with its own kafka.brokers, it uses none of the application's settings")
}

// connectKafka completes a kafka block. The keys that it already has replace the application's settings.
func (c *configurer) connectKafka(k config.Block) error {
	switch {
	case c.Client != "":
		return outrider.WithHint(errors.New("it has no broker or URL"), "set its kafka.brokers or another sink, or name it "+optionDestination+" and set "+c.option("to"))
	case c.Kafka == nil:
		return outrider.WithHint(errors.New("the application has no Kafka ProducerFactory"),
			"add Spring for Apache Kafka, or set the destination's kafka.brokers or another sink")
	case c.Kafka.Problem != "":
		return outrider.WithHint(errors.New(c.Kafka.Problem), "correct it, or set the destination's kafka.brokers")
	}
	p := producer(c.Kafka.Properties)
	k.From("the Kafka setting bootstrap.servers").Set("brokers", listenerName.ReplaceAllString(p["bootstrap.servers"], ""))
	if compression := p["compression.type"]; compression != "" {
		k.Default("compression", strings.ToLower(compression))
	}
	err := p.partitioning(k)
	protocol := strings.ToUpper(cmp.Or(p["security.protocol"], "PLAINTEXT"))
	if !regexp.MustCompile(`^(SASL_)?(SSL|PLAINTEXT)$`).MatchString(protocol) {
		return refuse("security.protocol", "kafka.brokers")
	}
	if err == nil && strings.HasSuffix(protocol, "SSL") {
		err = c.kafkaTLS(p, k.Map("tls"))
	}
	if err == nil && strings.HasPrefix(protocol, "SASL") && !k.Has("sasl") {
		err = p.sasl(k.From("the Kafka setting sasl.jaas.config").Map("sasl"))
	}
	return err
}

// warnOfOtherBrokers logs the destinations that do not use the application's brokers. A second cluster can be intended.
func (c *child) warnOfOtherBrokers() {
	if c.settings.Kafka == nil {
		return
	}
	own := c.settings.Kafka.Properties["bootstrap.servers"]
	for _, d := range c.config.Destinations {
		if own == "" || d.Kafka == nil {
			continue
		}
		if brokers := strings.Join(d.Kafka.Brokers, ","); !slices.Equal(brokerSet(brokers), brokerSet(own)) {
			c.log.Warn("the destination's Kafka brokers are not the application's", "destination", d.Name, "brokers", brokers, "application_brokers", own,
				"hint", "to use the application's, remove the destination's kafka.brokers")
		}
	}
}

// brokerSet returns the addresses of a comma-separated list, sorted and in one spelling.
func brokerSet(list string) (set []string) {
	for _, address := range strings.Fields(strings.ReplaceAll(listenerName.ReplaceAllString(strings.ToLower(list), ""), ",", " ")) {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			host, port = strings.Trim(address, "[]"), "9092"
		}
		if host == "127.0.0.1" || host == "::1" {
			host = "localhost"
		}
		set = append(set, net.JoinHostPort(host, port))
	}
	slices.Sort(set)
	return slices.Compact(set)
}

func (p producer) partitioning(k config.Block) error {
	if !k.Has("partitioner") {
		if class := p["partitioner.class"]; class != "" && !strings.HasSuffix(class, ".internals.DefaultPartitioner") {
			return refuse("partitioner.class", "kafka.partitioner")
		}
		if strings.EqualFold(p["partitioner.ignore.keys"], "true") {
			return refuse("partitioner.ignore.keys", "kafka.partitioner")
		}
	}
	format := keyFormats[strings.TrimSuffix(strings.TrimPrefix(p["key.serializer"], kafkaPackage+"serialization."), "Serializer")]
	switch {
	case k.Has("key_format"), k.Has("debezium"), format == "text":
	case format == "":
		return refuse("key.serializer", "kafka.key-format")
	default:
		k.Set("key_format", format)
	}
	return nil
}

func (c *configurer) kafkaTLS(p producer, tls config.Block) error {
	for _, name := range []string{"ssl.cipher.suites", "ssl.provider", "ssl.engine.factory.class", "security.providers"} {
		if p[name] != "" {
			return refuse(name, "kafka.brokers and kafka.tls")
		}
	}
	if versions := p["ssl.enabled.protocols"]; versions != "" && !strings.Contains(versions, "TLSv1.2") {
		return refuse("ssl.enabled.protocols", "kafka.brokers and kafka.tls")
	}
	if algorithm, set := p["ssl.endpoint.identification.algorithm"]; set && algorithm == "" && !tls.Has("server_name") {
		return refuse("ssl.endpoint.identification.algorithm", "kafka.tls.server-name to a name in the brokers' certificates")
	}
	files, err := c.files.write("kafka", c.Kafka.TLS)
	if files.CA != "" {
		tls.Default("ca_file", files.CA)
	}
	if files.Key != "" {
		tls.Default("cert_file", files.Cert)
		tls.Default("key_file", files.Key)
	}
	return err
}

func (p producer) sasl(sasl config.Block) error {
	const instead = "the keys under kafka.sasl"
	options := map[string]string{}
	var extensions []string
	for _, m := range jaasOption.FindAllStringSubmatch(p["sasl.jaas.config"], -1) {
		options[m[1]] = regexp.MustCompile(`\\(.)`).ReplaceAllString(m[2]+m[3], "$1") + m[4]
		if name, ok := strings.CutPrefix(m[1], "extension_"); ok {
			extensions = append(extensions, name+"="+options[m[1]])
		}
	}
	for _, name := range []string{"sasl.login.class", "sasl.client.callback.handler.class", "sasl.login.callback.handler.class"} {
		if class := p[name]; class != "" && !strings.HasPrefix(class, kafkaPackage) {
			return refuse(name, instead)
		}
	}
	sasl.Set("mechanism", p["sasl.mechanism"])
	switch p["sasl.mechanism"] {
	case "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512":
		if options["username"] == "" || options["password"] == "" || options["tokenauth"] == "true" {
			return refuse("sasl.jaas.config", instead)
		}
		sasl.Set("user", options["username"])
		sasl.SetSecret("password", "KAFKA_PASSWORD", "the password for Kafka", options["password"])
	case "OAUTHBEARER":
		const credentials = "sasl.oauthbearer.client.credentials.client."
		oauth := sasl.Map("oauth")
		oauth.From("the Kafka setting sasl.oauthbearer.token.endpoint.url").Set("token_url", p["sasl.oauthbearer.token.endpoint.url"])
		oauth.Set("client_id", cmp.Or(p[credentials+"id"], options["clientId"]))
		oauth.SetSecret("client_secret", "KAFKA_CLIENT_SECRET", "the OAuth client's secret", cmp.Or(p[credentials+"secret"], options["clientSecret"]))
		if scope := cmp.Or(p["sasl.oauthbearer.scope"], options["scope"]); scope != "" {
			oauth.Set("scopes", strings.Join(strings.Fields(scope), ","))
		}
		if extensions != nil {
			sasl.Set("extensions", strings.Join(extensions, ","))
		}
	default:
		return refuse("sasl.mechanism", instead)
	}
	return nil
}
