package config

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/sinkkit/kafkakey"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/route"
)

// Sink is the configuration block of a sink, such as *Kafka. Each implementation is in a file
// sink_NAME.go. A field of Destination makes it known to this package, and its yaml tag is its key.
type Sink interface {
	// traits describes the block. It also works on a zero block.
	traits() sinkTraits
	// check reports invalid settings. path is that of the block, which belongs to d.
	check(k *checker, path string, d *Destination)
	// applyURL sets the keys that a --to URL provides. The block already has its defaults.
	applyURL(u sinkURL) error
	// address returns the servers without credentials, followed by target, which is "" or begins with /.
	address(target string) string
}

// sinkTraits is what the code shared by all sinks needs to know about one. The first group is required, except for the sinks that call the application.
type sinkTraits struct {
	schemes []string // of --to URLs
	urlForm string   // an example of such a URL, for error messages
	starter string   // the block in a generated file; see starter.yaml.tmpl

	traceName      string                      // OpenTelemetry's messaging.system, if it is not the key
	tls            **TLS                       // the field of the key tls
	password       Secret                      // the secret that a --to URL can contain
	timeoutKey     string                      // the key of a timeout that publish_timeout also limits
	timeout        time.Duration               // its value
	cloudEvents    bool                        // the block selects a CloudEvents format
	optionalTarget bool                        // neither to nor routes is required
	targetIsURL    bool                        // the target is the whole --to URL, not its path
	hasQuery       bool                        // the --to URL can end with ?options
	targetProblem  func(route.Template) string // returns why a target is invalid, or ""

	limits relay.Limits // see Destination.Limits

	checkFiles func(h hostChecker, path string)             // checks the block's files, other than those of tls
	advise     func(a *advisor, path string, d Destination) // adds warnings; path is that of the destination
}

// sinkBlock is a Sink and the field of Destination that holds it.
type sinkBlock struct {
	Sink
	key   string
	field reflect.Value
}

// sinkBlocks returns all sinks that d can have. Those that it does not have are nil pointers.
func (d *Destination) sinkBlocks() (blocks []sinkBlock) {
	v := reflect.ValueOf(d).Elem()
	for i := range v.NumField() {
		key := v.Type().Field(i).Tag.Get("yaml")
		if s, ok := reflect.TypeAssert[Sink](v.Field(i)); ok && (key != "" || d.Go != nil) {
			blocks = append(blocks, sinkBlock{s, cmp.Or(key, goSinkKey), v.Field(i)})
		}
	}
	return blocks
}

// givenSinks returns the sinks that d has. A valid destination has exactly one.
func (d *Destination) givenSinks() []sinkBlock {
	return slices.DeleteFunc(d.sinkBlocks(), func(b sinkBlock) bool { return b.field.IsNil() })
}

// allocate stores a new zero block in b's field, and returns it.
func (b sinkBlock) allocate() Sink {
	b.field.Set(reflect.New(b.field.Type().Elem()))
	s, _ := reflect.TypeAssert[Sink](b.field)
	return s
}

// Sink returns the sink block of a valid destination.
func (d Destination) Sink() Sink { return d.givenSinks()[0].Sink }

// SinkKey returns the key of the destination's sink block, such as kafka.
func (d Destination) SinkKey() string { return d.givenSinks()[0].key }

// MessagingSystem returns the name of the destination's sink in traces.
func (d Destination) MessagingSystem() string {
	return cmp.Or(d.Sink().traits().traceName, d.SinkKey())
}

// Limits returns the limits of the destination's sink, for the diagnosis of a backlog.
func (d Destination) Limits() relay.Limits {
	if given := d.givenSinks(); len(given) > 0 {
		return given[0].traits().limits
	}
	return relay.Limits{}
}

// inFlightLimit describes the key max_in_flight, whose units can have several messages.
func inFlightLimit(n, messages int) relay.Limits {
	return relay.Limits{Concurrency: n * messages, ConcurrencySetting: "max_in_flight", ConcurrencyValue: n}
}

// Address returns the destination's servers and target, without secrets.
func (d Destination) Address() string {
	if d.To == nil {
		return d.Sink().address("")
	}
	return d.Sink().address("/" + redact.URL(d.To.String()))
}

func joinRedacted(urls []string) string {
	redacted := make([]string, len(urls))
	for i, u := range urls {
		redacted[i] = redact.URL(u)
	}
	return strings.Join(redacted, ",")
}

// Rules returns the destination's routes. The key to becomes a rule that matches every event.
func (d Destination) Rules() (rules route.Rules) {
	if d.To != nil {
		rules = append(rules, route.Rule{To: *d.To})
	}
	for _, r := range d.Routes {
		rules = append(rules, route.Rule{Match: r.Match, To: r.To})
	}
	return rules
}

// DeadLetters returns the destination of d's dead-letter messages. It has the same servers but
// another name, because some brokers would discard the copy as a duplicate.
func (d Destination) DeadLetters() Destination {
	d.Name, d.To, d.Routes, d.DeadLetter = d.Name+".dead", d.DeadLetter, nil, nil
	if d.Kafka != nil { // these would drop the dead_letter_* headers or the payload
		d.Kafka = new(*d.Kafka)
		d.Kafka.Debezium, d.Kafka.Tombstones = nil, nil
		d.Kafka.KeyFormat = kafkakey.Text // the event may have failed because its key cannot be converted
		d.Kafka.PartitionHeader = ""      // or because of its partition, which the other topic need not have
	}
	return d
}

// withoutTLS returns a copy for which a driver reads no certificates. They can come from a pipe,
// which only the relay may read.
func (d Destination) withoutTLS() Destination {
	b := d.givenSinks()[0]
	tls := b.allocate().traits().tls
	b.field.Elem().Set(reflect.ValueOf(b.Sink).Elem())
	if tls != nil {
		*tls = nil
	}
	if d.Kafka.oauthTLS() != nil {
		d.Kafka.SASL = new(*d.Kafka.SASL)
		d.Kafka.SASL.OAuth = new(*d.Kafka.SASL.OAuth)
		d.Kafka.SASL.OAuth.TLS = nil
	}
	return d
}

// cloudEvents refuses a CloudEvents format for a table whose events have no type.
func (k *checker) cloudEvents(path string, d *Destination) {
	sends := slices.ContainsFunc(d.givenSinks(), func(b sinkBlock) bool { return b.traits().cloudEvents })
	for _, s := range k.Sources {
		if s.Name == d.Source && s.Table != nil && s.Table.Type == "" && sends && k.sound("sources") {
			k.bad(path, "sends CloudEvents, which require an event type; in the table of source %s, set type to a column or to =TEXT", s.Name)
		}
	}
}

func isCloudEvents(format string) bool { return strings.HasPrefix(format, "cloudevents") }
