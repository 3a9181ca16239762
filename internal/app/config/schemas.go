package config

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/route"
)

// Schemas locates the schemas of a source's events. Set `dir`, `registry` or both. With both,
// the directory has the schemas, and the registry provides the IDs for `wire_format`.
type Schemas struct {
	// Directory with files named `TYPE/VERSION.json`, `.avsc` or `.proto`.
	Dir Path `yaml:"dir" means:"none"`

	// A Confluent-compatible schema registry.
	Registry *SchemaRegistry `yaml:"registry"`

	// Filter for the events that have schemas. Other events are neither validated nor encoded.
	Match route.Match `yaml:"match" means:"every event"`

	// Version used to validate an event without a `schema_version` header.
	DefaultVersion string `yaml:"default_version" means:"none"`

	// Makes an event without a version invalid. Otherwise it is not validated.
	RequireVersion bool `yaml:"require_version" default:"false"`

	// Turns off the checks of JSON Schema's `format`, such as `date-time`, for `dir` and `registry`.
	IgnoreFormats bool `yaml:"ignore_formats" default:"false"`

	// Base URLs under which the `$ref` of a JSON Schema in `dir` may be fetched.
	RemoteReferences []string `yaml:"remote_references" means:"nothing is fetched"`
}

// SchemaRegistry configures the connection to a schema registry.
type SchemaRegistry struct {
	// Base URL of the API. For Apicurio, include a path such as `/apis/ccompat/v6`.
	URL string `yaml:"url" needed:"true"`

	// Subject whose versions are those of an event type, if there is no `dir`.
	Subject string `yaml:"subject" means:"the event type, as with \"{type}\""`

	// User name or API key for basic authentication.
	User string `yaml:"user" means:"none"`

	// Password for `user`. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	Password Secret `yaml:"password" means:"none"`

	// Bearer token. Secret; prefer `{env: NAME}` or `{file: PATH}`.
	Token Secret `yaml:"token" means:"none"`

	// Headers added to every request, such as Confluent Cloud's `target-sr-cluster` and
	// `Confluent-Identity-Pool-Id`.
	Headers []Header `yaml:"headers" means:"none"`

	// Timeout for one request.
	Timeout time.Duration `yaml:"timeout" default:"10s" min:"100ms" max:"1m"`

	// Certificates for an `https` URL.
	TLS *TLS `yaml:"tls" means:"system CAs"`
}

// WireFormat sends Kafka values in the schema registry's format. Its keys apply to schemas from
// `schemas.dir`.
type WireFormat struct {
	// Subject under which a schema's ID is looked up. It can contain `{topic}` and `{type}`.
	Subject string `yaml:"subject" means:"\"{topic}-value\""`

	// Registers a schema that the subject lacks. Otherwise its events wait.
	Register bool `yaml:"register" default:"false"`
}

// schemaVersionForm is the syntax of schema.ParseVersion, whose package links the schema compilers.
var schemaVersionForm = regexp.MustCompile(`^([vV]?\d+([.-]\d+)*)?$`)

func (k *checker) schemas() {
	for i, s := range k.Sources {
		if path := fmt.Sprintf("sources[%d].schemas", i); s.Schemas != nil && k.sound(path) {
			k.schemaSource(path, s.Schemas)
		}
	}
	for i, d := range k.Destinations {
		path := fmt.Sprintf("destinations[%d]", i)
		source := slices.IndexFunc(k.Sources, func(s Source) bool { return s.Name == d.Source })
		if source >= 0 && k.sound(path, fmt.Sprintf("sources[%d].schemas", source)) {
			k.validation(path, d, k.Sources[source].Schemas)
		}
	}
}

func (k *checker) schemaSource(path string, s *Schemas) {
	switch {
	case s.Dir == "" && s.Registry == nil:
		k.bad(path, "requires dir or registry")
	case !schemaVersionForm.MatchString(s.DefaultVersion):
		k.bad(path+".default_version", "is %q; expected a version such as 2 or 1.4", s.DefaultVersion)
	case s.DefaultVersion != "" && s.RequireVersion:
		k.bad(path+".require_version", "has no effect with default_version; remove one of them")
	case s.Dir == "" && len(s.RemoteReferences) > 0:
		k.bad(path+".remote_references", "requires dir")
	}
	for _, base := range s.RemoteReferences {
		k.schemaURL(path+".remote_references", base)
	}
	r, path := s.Registry, path+".registry"
	if r == nil {
		return
	}
	k.schemaURL(path+".url", r.URL)
	k.schemaSubject(path+".subject", r.Subject, "{type}")
	k.tls(path+".tls", r.TLS)
	k.headers(path+".headers", r.Headers)
	switch {
	case (r.User != "" || !r.Token.IsZero()) && slices.ContainsFunc(r.Headers, func(h Header) bool { return strings.EqualFold(h.Name, "Authorization") }):
		k.bad(path+".headers", "sets Authorization, which would replace user or token; keep one of them")
	case (r.User == "") != r.Password.IsZero() || r.User != "" && !r.Token.IsZero():
		k.bad(path, "set either user and password, or token")
	case r.TLS != nil && strings.HasPrefix(r.URL, "http:"):
		k.bad(path+".tls", "requires an https URL")
	case r.Subject != "" && s.Dir != "":
		k.bad(path+".subject", "has no effect with dir; use the destination's wire_format.subject")
	}
}

func (k *checker) schemaURL(path, address string) {
	if u, err := url.Parse(address); err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil || u.RawQuery != "" {
		k.bad(path, "expected an http:// or https:// URL without credentials or a query")
	}
}

func (k *checker) schemaSubject(path, subject string, placeholders ...string) {
	for _, p := range placeholders {
		subject = strings.ReplaceAll(subject, p, "")
	}
	if strings.ContainsAny(subject, "{}") {
		k.bad(path, "has an unknown placeholder; expected %s", strings.Join(placeholders, " or "))
	}
}

func (k *checker) validation(path string, d Destination, s *Schemas) {
	const structured = "cloudevents-json"
	switch wire := path + ".wire_format"; {
	case d.WireFormat == nil:
		if s == nil && d.Validates() {
			k.bad(path+".validate", "requires the key schemas in the source")
		}
	case d.Kafka == nil:
		k.bad(wire, "requires a kafka destination")
	case d.Kafka.Debezium != nil:
		k.bad(wire, "cannot be used with kafka.debezium, which has its own encoding")
	case s == nil || s.Registry == nil:
		k.bad(wire, "requires schemas.registry in the source")
	case d.Validate != "" && d.Validate != "enforce":
		k.bad(path+".validate", "must be enforce with wire_format, because an invalid event cannot be encoded")
	case d.Kafka.Format == structured || slices.ContainsFunc(d.Kafka.PerTopic, func(t KafkaTopics) bool { return t.Format == structured }):
		k.bad(wire, "cannot be used with the format %s; use cloudevents", structured)
	case s.Dir == "" && *d.WireFormat != WireFormat{}:
		k.bad(wire, "subject and register require schemas.dir; write wire_format: {}")
	default:
		k.schemaSubject(wire+".subject", d.WireFormat.Subject, "{topic}", "{type}")
	}
}

// Validates reports whether the destination's events are checked against schemas.
func (d *Destination) Validates() bool {
	return d.WireFormat != nil || d.Validate == "warn" || d.Validate == "enforce"
}
