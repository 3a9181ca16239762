package daemon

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

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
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

// traceSinks replaces the sinks with ones that record spans, if tracing is configured.
func (d *Daemon) traceSinks(ctx context.Context, c *config.Config, sinks map[string]sink.Sink) error {
	if c.Tracing == nil {
		return nil
	}
	if strings.EqualFold(strings.TrimSpace(os.Getenv("OTEL_SDK_DISABLED")), "true") {
		d.log.Info("tracing is disabled by OTEL_SDK_DISABLED")
		return nil
	}
	provider, err := d.newTracerProvider(ctx, c.Tracing)
	if err != nil {
		return outrider.WithHint(fmt.Errorf("tracing: %w", err), "correct the tracing block of the configuration")
	}
	targets := slices.Clone(c.Destinations)
	for _, w := range c.Workers {
		targets = append(targets, w.Endpoint())
	}
	for _, dest := range targets {
		cfg := relayotel.Config{TracerProvider: provider, Source: dest.Source}
		if c.Tracing.MessagingConventions {
			cfg.MessagingSystem = dest.MessagingSystem()
		}
		for _, cfg.Destination = range []string{dest.Name, dest.DeadLetters().Name} {
			if s := sinks[cfg.Destination]; s != nil {
				sinks[cfg.Destination] = relayotel.Wrap(s, cfg)
			}
		}
	}
	return nil
}

func (d *Daemon) newTracerProvider(ctx context.Context, t *config.Tracing) (*sdktrace.TracerProvider, error) {
	exporter, err := d.newSpanExporter(ctx, t)
	if err != nil {
		return nil, err
	}
	logged := &loggingExporter{SpanExporter: exporter, log: d.log, redact: d.redact, warn: rate.Sometimes{Interval: time.Minute}}
	name := t.ServiceName
	if !t.HasServiceName {
		name = cmp.Or(strings.TrimSpace(os.Getenv("OTEL_SERVICE_NAME")), name)
	}
	provider := sdktrace.NewTracerProvider(
		sdktrace.WithBatcher(logged, sdktrace.WithMaxQueueSize(spanQueueSize), sdktrace.WithBatchTimeout(time.Second)),
		sdktrace.WithSampler(relayotel.LinkSampler(sdktrace.TraceIDRatioBased(float64(t.SamplePercent)/100))),
		sdktrace.WithResource(resource.NewSchemaless(
			attribute.String("service.name", name), attribute.String("service.version", d.version))))
	d.workerCleanups.add("tracing", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, spanFlushTimeout)
		defer cancel()
		logged.report(provider.Shutdown(ctx))
		_ = exporter.Shutdown(ctx) // cancels an export that outlasted the timeout, which has been reported
		return nil
	})
	return provider, nil
}

func (d *Daemon) newSpanExporter(ctx context.Context, t *config.Tracing) (sdktrace.SpanExporter, error) {
	endpoint, err := url.Parse(t.Endpoint)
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
	if t.TLS != nil || slices.ContainsFunc(t.Headers, func(h config.Header) bool { return h.Value.Source() != nil }) {
		transport, err := drivers.NewRotatingTransport(t.TLS, t.Headers)
		if err != nil {
			return nil, err
		}
		d.workerCleanups.add("tracing connections", func(context.Context) error {
			transport.Base.CloseIdleConnections()
			return nil
		})
		options = append(options, otlptracehttp.WithHTTPClient(&http.Client{Transport: transport, Timeout: spanExportTimeout,
			// The transport would send the headers to the other host.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}))
	} else if len(t.Headers) > 0 {
		headers := map[string]string{}
		for _, h := range t.Headers {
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
