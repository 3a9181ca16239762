package httpsink

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/sink"
)

func TestCloudEventsCarryEveryHeader(t *testing.T) {
	extensions := map[string]string{
		"tenant_id": "tenantid", "userId": "userid", "X-Correlation-Id": "xcorrelationid", "region": "region", "replay_id": "replayid",
		"source": "headersource", "Data": "headerdata", "dataschema": "headerdataschema", "_": "header", "é_id": "c3a9id",
	}
	requests := make(chan map[string]any, 2)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var attributes map[string]any
		if err := json.NewDecoder(r.Body).Decode(&attributes); err != nil {
			t.Error(err)
		}
		for name := range r.Header {
			if attribute, ok := strings.CutPrefix(strings.ToLower(name), "ce-"); ok {
				attributes[attribute] = r.Header.Get(name)
			}
		}
		requests <- attributes
	}))
	defer server.Close()
	for _, format := range []Format{CloudEvent, CloudEventJSON} {
		s, m := open(t, Config{Allow: loopback, Format: format}), message(server.URL, "{}")
		m.Type, m.Headers = "Placed", map[string]string{"tenantId": "of-tenantid"} // an equal value is no collision
		for header, extension := range extensions {
			m.Headers[header] = "of-" + extension
		}
		if r := publish(t, s, m)[0]; r.Status != sink.Delivered {
			t.Fatalf("%s: %+v", format, r)
		}
		got := <-requests
		for header, extension := range extensions {
			if got[extension] != "of-"+extension || got["source"] != "/outrider" {
				t.Errorf("%s: the header %s is not in %v", format, header, got)
			}
		}
		m.Headers["tenantId"] = "another"
		if r := publish(t, s, m)[0]; r.Status != sink.Reject || len(requests) > 0 || !strings.Contains(r.Err.Error(), `"tenantId" and "tenant_id"`) {
			t.Fatalf("%s: a collision has the result %+v", format, r)
		}
	}
}
