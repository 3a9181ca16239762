package config

import (
	"fmt"
	"net/url"
	"time"

	"golang.org/x/net/http/httpguts"
)

// SLA sets the longest time that an event should wait for delivery. A breach appears in
// `outrider status`, the console and the metrics. It does not affect delivery.
type SLA struct {
	// Maximum age of an undelivered event whose type is not in `event_types`.
	MaxAge time.Duration `yaml:"max_age" default:"5m" min:"1s"`

	// Event types with a shorter or longer maximum age.
	EventTypes []TypeSLA `yaml:"event_types" means:"none"`
}

// TypeSLA sets the maximum age for one event type.
type TypeSLA struct {
	// Exact name of the event type.
	Type string `yaml:"type" needed:"true"`

	// Maximum age of an undelivered event of this type.
	MaxAge time.Duration `yaml:"max_age" needed:"true" min:"1s"`
}

// Heartbeat makes each relay write an event of type `outrider.heartbeat`, which is delivered
// like any other event. It requires the native outbox and the INSERT privilege.
type Heartbeat struct {
	// Interval between heartbeat events.
	Every time.Duration `yaml:"every" default:"1m" min:"1s" max:"1h"`
}

// Tracing exports an OpenTelemetry span for each delivery attempt, using OTLP over HTTP.
type Tracing struct {
	// URL of the OTLP receiver, such as `http://127.0.0.1:4318`. Without a path, `/v1/traces` is used.
	// A path must be complete, as in `/otlp/v1/traces`.
	Endpoint string `yaml:"endpoint" needed:"true"`

	// Request headers, for example for authentication.
	Headers []Header `yaml:"headers" means:"none"`

	// Certificates for an `https` endpoint.
	TLS *TLS `yaml:"tls" means:"the system's CA certificates"`

	// Value of the resource attribute `service.name`. If this key is absent, `OTEL_SERVICE_NAME` replaces the default.
	ServiceName string `yaml:"service_name" default:"outrider"`

	// HasServiceName is false if ServiceName is the default.
	HasServiceName bool

	// Percentage of events without a trace context that get a span. An event with a trace context
	// gets one if its trace was sampled.
	SamplePercent int `yaml:"sample_percent" default:"100" min:"0" max:"100"`

	// Adds the `messaging.*` attributes of OpenTelemetry's semantic conventions.
	MessagingConventions bool `yaml:"messaging_conventions" default:"false"`
}

func (k *checker) monitoring() {
	for i, d := range k.Destinations {
		if path := fmt.Sprintf("destinations[%d].sla", i); d.SLA != nil && k.sound(path) {
			k.sla(path, d.SLA)
		}
	}
	for i, s := range k.Sources {
		if s.Heartbeat != nil && s.Table != nil {
			k.bad(fmt.Sprintf("sources[%d].heartbeat", i), "cannot be used with an adopted table, because the relay does not insert into it; remove heartbeat")
		}
	}
	if k.Tracing != nil && k.sound("tracing") {
		k.tracing(k.Tracing)
	}
}

func (k *checker) sla(path string, s *SLA) {
	seen := map[string]bool{}
	for i, t := range s.EventTypes {
		switch path := fmt.Sprintf("%s.event_types[%d].type", path, i); {
		case t.Type == "" || t.Type == "other":
			k.bad(path, "is %q; name an event type, and use sla.max_age for all other types", t.Type)
		case seen[t.Type]:
			k.bad(path, "%q is listed twice; remove one of the entries", t.Type)
		}
		seen[t.Type] = true
	}
}

func (k *checker) tracing(t *Tracing) {
	_, t.HasServiceName = k.at["tracing.service_name"]
	switch u, err := url.Parse(t.Endpoint); {
	case err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https":
		k.bad("tracing.endpoint", "is not an HTTP URL; expected a value such as http://127.0.0.1:4318")
	case u.User != nil || u.RawQuery != "":
		k.bad("tracing.endpoint", "must not contain a user or a query; put credentials in tracing.headers")
	case t.TLS != nil && u.Scheme == "http":
		k.bad("tracing.tls", "requires an https endpoint")
	}
	k.headers("tracing.headers", t.Headers)
	k.tls("tracing.tls", t.TLS)
}

func (k *checker) headers(path string, headers []Header) {
	for i, h := range headers {
		if !httpguts.ValidHeaderFieldName(h.Name) || !httpguts.ValidHeaderFieldValue(h.Value.Reveal()) {
			k.bad(fmt.Sprintf("%s[%d]", path, i), "is not a valid HTTP header; remove spaces from the name and line breaks from the value")
		}
	}
}
