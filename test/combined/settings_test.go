package combined

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/goccy/go-yaml"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// settings are the values of the templates in testdata.
type settings struct {
	variant
	// Name is unique, for topics, queues, streams and buckets on shared servers.
	Name                      string
	DSN                       string
	AdminPort, MetricsPort    int
	CAFile, CertFile, KeyFile string
	TokenHashes               map[string]string // by role
	Receiver, Services        string            // URLs
	Brokers                   struct{ Kafka, KafkaSASL, MSK, RabbitMQ, NATS, Redis, SQS, SNS, PubSub string }
	S3                        struct{ Endpoint, AccessKey, SecretKey string }
	BlackoutDay               string
	// RDS is the address of a mock that requires IAM tokens, or "".
	RDS, Region, ExternalID string
	// Corrected is false while the file mistakenly leaves out the type OrderShipped.
	Corrected bool
	// TextRegions is true once the expression for the topic accepts any region.
	TextRegions bool
}

// Has reports whether the variant has a destination.
func (s settings) Has(destination string) bool { return slices.Contains(s.Copies, destination) }

// Match is the webhook's filter.
func (s settings) Match() string {
	if s.Corrected {
		return "type:OrderPlaced,OrderShipped"
	}
	return "type:OrderPlaced,OrdersShipped"
}

func (s settings) render(t *testing.T) []byte {
	t.Helper()
	templates, err := template.ParseFiles("testdata/"+s.Kind+".yaml", "testdata/shared.yaml")
	check(t, err)
	var text bytes.Buffer
	check(t, templates.Execute(&text, s))
	return s.addSchema(text.Bytes())
}

func TestEveryBlockIsConfigured(t *testing.T) {
	t.Parallel()
	root := reflect.TypeFor[config.Config]()
	unused := map[reflect.Type]string{}
	listBlocks(root, "", unused)
	if len(unused) < 50 {
		t.Fatalf("found only %d blocks in the configuration's types", len(unused))
	}
	delete(unused, reflect.TypeFor[config.Listener]()) // only an embedded child can run it; see package embedded
	for _, v := range variants {
		var document any
		check(t, yaml.Unmarshal(settings{variant: v, TokenHashes: map[string]string{"viewer": ""}}.render(t), &document))
		removeUsedBlocks(root, document, unused)
	}
	for _, path := range unused {
		t.Errorf("no file in testdata has the block %s", path)
	}
}

// nestedBlocks returns the types of the blocks within a block, by key.
func nestedBlocks(block reflect.Type) map[string]reflect.Type {
	nested := map[string]reflect.Type{}
	for field := range block.Fields() {
		inner := field.Type
		for inner.Kind() == reflect.Pointer || inner.Kind() == reflect.Slice {
			inner = inner.Elem()
		}
		if key, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); key != "" && hasKeys(inner) {
			nested[key] = inner
		}
	}
	return nested
}

func hasKeys(t reflect.Type) bool {
	return t.Kind() == reflect.Struct &&
		slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool { return f.Tag.Get("yaml") != "" })
}

// listBlocks records one path for each type of block.
func listBlocks(block reflect.Type, prefix string, paths map[reflect.Type]string) {
	for key, inner := range nestedBlocks(block) {
		paths[inner] = prefix + key
		listBlocks(inner, prefix+key+".", paths)
	}
}

func removeUsedBlocks(block reflect.Type, value any, unused map[reflect.Type]string) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			removeUsedBlocks(block, element, unused)
		}
	case map[string]any:
		delete(unused, block)
		for key, inner := range nestedBlocks(block) {
			removeUsedBlocks(inner, value[key], unused)
		}
	}
}
