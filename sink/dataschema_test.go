package sink_test

import (
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
)

func TestDataSchema(t *testing.T) {
	for want, headers := range map[string]map[string]string{
		"":                                     {"dataschema": "relative"},
		"urn:outrider:schema:order%20placed/2": {"schema_version": "2"},
		"https://example.com/order.json":       {"schema_version": "2", "dataschema": "https://example.com/order.json"},
	} {
		got := map[string]string{}
		m := sink.Message{Record: &outrider.Record{Event: outrider.Event{Type: "order placed", Headers: headers}}}
		sink.CloudEvent(&m, "/shop", func(name, value string) { got[name] += value })
		if got["dataschema"] != want {
			t.Errorf("headers %v: dataschema = %q, want %q", headers, got["dataschema"], want)
		}
	}
}
