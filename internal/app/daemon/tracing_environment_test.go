package daemon

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// exportWith delivers one event with further tracing settings, and stops the relay, which flushes its spans.
// It returns the exported resource attributes, the path and the header Tenant; or nil if nothing was exported.
func exportWith(t *testing.T, path, settings string) map[string]string {
	t.Helper()
	exports := make(chan map[string]string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var traces otlp.TracesData
		if body, err := io.ReadAll(r.Body); err != nil || proto.Unmarshal(body, &traces) != nil {
			t.Errorf("invalid request: %v", err)
			return
		}
		got := map[string]string{"path": r.URL.Path, "header": r.Header.Get("Tenant")}
		for _, a := range traces.GetResourceSpans()[0].GetResource().GetAttributes() {
			got[a.GetKey()] = a.GetValue().GetStringValue()
		}
		exports <- got
	}))
	defer server.Close()
	t.Run("relay", func(t *testing.T) {
		d := startMonitored(t, `
listen: off
tracing: {endpoint: "`+server.URL+path+`"`+settings+`}
sources: [{name: s, sqlite: {path: DIR/outbox.db}}]
destinations: [{name: orders, log: {file: DIR/delivered}, from: earliest}]`)
		d.enqueue("Paid", sampledTrace)
		testkit.Until(t, "the trace context is forwarded", func() bool { return strings.Contains(d.file("delivered"), sampledTrace) })
	})
	if len(exports) == 0 {
		return nil
	}
	return <-exports
}

// The SDK reads the process's environment, so this test cannot run in parallel.
func TestTracingEnvironment(t *testing.T) {
	want := func(got map[string]string, key, value string) {
		t.Helper()
		if got[key] != value {
			t.Errorf("want %s=%s, got %v", key, value, got)
		}
	}
	t.Setenv("OTEL_SERVICE_NAME", "")
	t.Setenv("OTEL_SDK_DISABLED", "false")
	want(exportWith(t, "", ""), "service.name", "outrider")

	other := httptest.NewTLSServer(http.NotFoundHandler())
	defer other.Close()
	certificate := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(certificate, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: other.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("OTEL_EXPORTER_OTLP_CERTIFICATE", certificate)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", other.URL+"/ignored")
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "Tenant=acme")
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "team=shop")
	t.Setenv("OTEL_SERVICE_NAME", "billing-relay")
	got := exportWith(t, "/otlp/v1/traces", "")
	for key, value := range map[string]string{"service.name": "billing-relay", "team": "shop", "header": "acme", "path": "/otlp/v1/traces"} {
		want(got, key, value)
	}
	want(exportWith(t, "", ", service_name: outrider"), "service.name", "outrider")

	t.Setenv("OTEL_SDK_DISABLED", "TRUE")
	if got := exportWith(t, "", ""); got != nil {
		t.Errorf("spans were exported although the SDK is disabled: %v", got)
	}
}
