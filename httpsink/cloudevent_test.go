package httpsink

import (
	"errors"
	"testing"

	"github.com/outrider-dev/outrider/sink"
)

func TestCloudEventsCarryTraceHeadersAndNeedAType(t *testing.T) {
	for _, format := range []Format{CloudEvent, CloudEventJSON} {
		r, s := newReceiver(t), open(t, Config{Allow: loopback, Format: format})
		defer s.Close(t.Context())
		m := message(r.URL+"/a", "{}")
		m.Traceparent, m.Headers = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", map[string]string{"tracestate": "a=b"}
		publish(t, s, m)
		if h := r.read(t, m.To, 1)[0].Headers; h["traceparent"] != m.Traceparent || h["tracestate"] != "a=b" {
			t.Errorf("%s: %v", format, h)
		}
		m.Type = ""
		if result := publish(t, s, m)[0]; result.Status != sink.Reject || !errors.Is(result.Err, sink.ErrCloudEventType) {
			t.Errorf("%s without a type: %+v", format, result)
		}
	}
}
