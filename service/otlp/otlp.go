// Package otlp adds the export of spans to package service, for a file that has a tracing block.
// To record spans with your own tracer provider instead, use package relayotel.
//
//	service.Config{Drivers: []service.Driver{otlp.Driver{}}, ...}
package otlp

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"golang.org/x/time/rate"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/relayotel"
	"github.com/outrider-dev/outrider/sink"
)

const (
	// spanQueueSize holds the spans of several full claims. Further spans are dropped.
	spanQueueSize = 16384
	// spanFlushTimeout bounds how long an unavailable receiver can delay a shutdown.
	spanFlushTimeout = 3 * time.Second
	// spanExportTimeout is the exporter's default.
	spanExportTimeout = 10 * time.Second
)

// Driver is the service.Driver for traces over OTLP/HTTP.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	s.Tracing = start
}

// tracer implements driverkit.Tracer.
type tracer struct {
	config    *config.Tracing
	provider  *sdktrace.TracerProvider
	exporter  *loggingExporter
	transport *driverkit.RotatingTransport // nil if the exporter uses its own client
}

func start(ctx context.Context, c *config.Config, version string, log *slog.Logger) (driverkit.Tracer, error) {
	t := &tracer{config: c.Tracing}
	exporter, err := t.newExporter(ctx)
	if err != nil {
		return nil, err
	}
	t.exporter = &loggingExporter{SpanExporter: exporter, log: log, redact: c.Redact, warn: rate.Sometimes{Interval: time.Minute}}
	name := t.config.ServiceName
	if !t.config.HasServiceName {
		name = cmp.Or(strings.TrimSpace(os.Getenv("OTEL_SERVICE_NAME")), name)
	}
	t.provider = sdktrace.NewTracerProvider(
		sdktrace.WithBatcher(t.exporter, sdktrace.WithMaxQueueSize(spanQueueSize), sdktrace.WithBatchTimeout(time.Second)),
		sdktrace.WithSampler(relayotel.LinkSampler(sdktrace.TraceIDRatioBased(float64(t.config.SamplePercent)/100))),
		sdktrace.WithResource(resource.NewSchemaless(
			attribute.String("service.name", name), attribute.String("service.version", version))))
	return t, nil
}

func (t *tracer) Wrap(s sink.Sink, d config.Destination, name string) sink.Sink {
	cfg := relayotel.Config{TracerProvider: t.provider, Source: d.Source, Destination: name}
	if t.config.MessagingConventions {
		cfg.MessagingSystem = d.MessagingSystem()
	}
	return relayotel.Wrap(s, cfg)
}

func (t *tracer) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, spanFlushTimeout)
	defer cancel()
	t.exporter.report(t.provider.Shutdown(ctx))
	_ = t.exporter.Shutdown(ctx) // cancels an export that outlasted the timeout, which has been reported
	if t.transport != nil {
		t.transport.Base.CloseIdleConnections()
	}
	return nil
}

func (t *tracer) newExporter(ctx context.Context) (sdktrace.SpanExporter, error) {
	endpoint, err := url.Parse(t.config.Endpoint)
	if err != nil {
		return nil, err
	}
	if endpoint.Path == "" || endpoint.Path == "/" {
		endpoint.Path = "/v1/traces"
	}
	options := []otlptracehttp.Option{otlptracehttp.WithEndpointURL(endpoint.String())}
	if endpoint.Scheme == "http" {
		// The exporter refuses to start if OTEL_EXPORTER_OTLP_CERTIFICATE is set for another endpoint.
		options = append(options, otlptracehttp.WithTLSClientConfig(nil))
	}
	// A client of our own disables the exporter's environment variables for certificates and timeouts.
	if t.config.TLS != nil || slices.ContainsFunc(t.config.Headers, func(h config.Header) bool { return h.Value.Source() != nil }) {
		if t.transport, err = driverkit.NewRotatingTransport(t.config.TLS, t.config.Headers); err != nil {
			return nil, err
		}
		options = append(options, otlptracehttp.WithHTTPClient(&http.Client{Transport: t.transport, Timeout: spanExportTimeout,
			// The transport would send the headers to the other host.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}))
	} else if len(t.config.Headers) > 0 {
		headers := map[string]string{}
		for _, h := range t.config.Headers {
			headers[h.Name] = h.Value.Reveal()
		}
		options = append(options, otlptracehttp.WithHeaders(headers))
	}
	return otlptracehttp.New(ctx, options...)
}

// loggingExporter logs export errors, which the SDK would print without redaction.
type loggingExporter struct {
	sdktrace.SpanExporter
	log    *slog.Logger
	redact func(string) string
	warn   rate.Sometimes
}

// ExportSpans implements sdktrace.SpanExporter.
func (e *loggingExporter) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	e.report(e.SpanExporter.ExportSpans(ctx, spans))
	return nil
}

func (e *loggingExporter) report(err error) {
	if err == nil {
		return
	}
	e.warn.Do(func() {
		e.log.Warn("cannot export spans; delivery is not affected", "error", fmt.Sprintf("%.500s", e.redact(err.Error())),
			"hint", "check that tracing.endpoint is an OTLP/HTTP receiver, usually on port 4318, and that its path is empty or complete, as in /otlp/v1/traces")
	})
}
