package daemon

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/outrider-dev/outrider/internal/testkit"
)

const (
	sampledTrace   = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	unsampledTrace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00"
)

func startTraced(t *testing.T, receiver http.HandlerFunc) *monitoredDaemon {
	t.Helper()
	server := httptest.NewServer(receiver)
	t.Cleanup(server.Close)
	return startMonitored(t, `
listen: off
tracing: {endpoint: "`+server.URL+`", sample_percent: 0, messaging_conventions: true, headers: [{name: Api-Key, value: s3cr3t-value}]}
sources: [{name: s, sqlite: {path: DIR/outbox.db}}]
destinations: [{name: orders, log: {file: DIR/delivered}, to: order-events, from: earliest}]`)
}

func TestTracingExportsLinkedSpans(t *testing.T) {
	spans := make(chan *otlp.Span, 100)
	d := startTraced(t, func(_ http.ResponseWriter, r *http.Request) {
		var traces otlp.TracesData // has the wire format of an export request
		body, err := io.ReadAll(r.Body)
		if err != nil || proto.Unmarshal(body, &traces) != nil || r.URL.Path != "/v1/traces" || r.Header.Get("Api-Key") != "s3cr3t-value" {
			t.Errorf("invalid request to %s: %v", r.URL, err)
			return
		}
		spans <- traces.GetResourceSpans()[0].GetScopeSpans()[0].GetSpans()[0]
	})
	d.enqueue("Unsampled", unsampledTrace)
	d.enqueue("Untraced", "")
	d.enqueue("Paid", sampledTrace)
	testkit.Until(t, "a span arrives", func() bool { return len(spans) > 0 })
	span := <-spans
	if span.GetName() != "send orders" || len(span.GetParentSpanId()) > 0 || len(span.GetLinks()) != 1 {
		t.Fatalf("unexpected span %v", span)
	}
	if link := span.GetLinks()[0]; fmt.Sprintf("00-%x-%x-01", link.GetTraceId(), link.GetSpanId()) != sampledTrace {
		t.Errorf("the span links to %v", link)
	}
	attributes := map[string]string{}
	for _, a := range span.GetAttributes() {
		attributes[a.GetKey()] = a.GetValue().GetStringValue()
	}
	if attributes["messaging.destination.name"] != "order-events" || attributes["outrider.result"] != "delivered" {
		t.Errorf("attributes: %v", attributes)
	}
	if delivered := d.file("delivered"); !strings.Contains(delivered, sampledTrace) || !strings.Contains(delivered, unsampledTrace) {
		t.Errorf("the trace context was not forwarded: %s", delivered)
	}
}

func TestTracingFailureDoesNotAffectDelivery(t *testing.T) {
	d := startTraced(t, func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "unknown key "+r.Header.Get("Api-Key"), http.StatusUnauthorized)
	})
	d.enqueue("Placed", sampledTrace)
	testkit.Until(t, "the failure is logged", func() bool { return strings.Contains(d.file("warnings"), "cannot export spans") })
	d.enqueue("Paid", sampledTrace)
	testkit.Until(t, "delivery continues", func() bool { return strings.Contains(d.file("delivered"), "Paid") })
	if warnings := d.file("warnings"); strings.Contains(warnings, "s3cr3t") {
		t.Errorf("the log contains a secret: %s", warnings)
	}
}
