package sink_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
)

func TestCloudEventJSON(t *testing.T) {
	for _, test := range []struct{ kind, payload, field, want string }{
		{"application/json", `{"a": 12345678901234567890}`, "data", `{"a":12345678901234567890}`},
		{"application/vnd.shop+json; charset=utf-8", `[1]`, "data", `[1]`},
		{"application/json", `{`, "data_base64", `"ew=="`},
		{"text/plain", "käse\n", "data", `"käse\n"`},
		{"text/plain", "\xff", "data_base64", `"/w=="`},
		{"application/octet-stream", "\x00", "data_base64", `"AA=="`},
		{"", "x", "data_base64", `"eA=="`},
	} {
		m := sink.Message{Record: &outrider.Record{CreatedAt: time.Unix(0, 1000), Event: outrider.Event{
			ID: "i", Type: "t", AggregateType: "order", AggregateID: "7", ContentType: test.kind, Payload: []byte(test.payload),
			Headers: map[string]string{"id": "theirs", "data": "theirs", "tenant": "acme", "X": "y"}}}}
		text := sink.CloudEventJSON(&m, "/s")
		var got map[string]json.RawMessage
		if err := json.Unmarshal(text, &got); err != nil {
			t.Fatal(err)
		}
		want := map[string]string{"specversion": `"1.0"`, "id": `"i"`, "source": `"/s"`, "type": `"t"`, "subject": `"order/7"`, "tenant": `"acme"`,
			"headerid": `"theirs"`, "headerdata": `"theirs"`, "x": `"y"`,
			"time": `"1970-01-01T00:00:00.000001Z"`, "datacontenttype": quoted(test.kind), test.field: test.want}
		if test.kind == "" {
			delete(want, "datacontenttype")
		}
		for name, v := range want {
			if string(got[name]) != v {
				t.Errorf("%s %q: %s is %s, want %s", test.kind, test.payload, name, got[name], v)
			}
			delete(got, name)
		}
		if len(got) > 0 {
			t.Errorf("%s %q: %s is there, too", test.kind, test.payload, text)
		}
	}
}

func quoted(s string) string {
	b, _ := json.Marshal(s) //nolint:errchkjson // a text
	return string(b)
}

func TestUnknownCreationTimeIsOmitted(t *testing.T) {
	m := &sink.Message{Record: &outrider.Record{}}
	check := func(name, value string) {
		if name == "created_at" || name == "time" {
			t.Errorf("%s is %s", name, value)
		}
	}
	sink.Headers(m, check)
	sink.CloudEvent(m, "/shop", check)
}

func TestCloudEventOptionalAttributes(t *testing.T) {
	for schema, want := range map[string]string{"urn:shop:order:1": "urn:shop:order:1", "not a URI": ""} {
		m := sink.Message{Record: &outrider.Record{Event: outrider.Event{Headers: map[string]string{"dataschema": schema}}}}
		got := map[string]string{}
		sink.CloudEvent(&m, "/s", func(name, value string) { got[name] = value })
		if _, hasTime := got["time"]; hasTime || got["dataschema"] != want {
			t.Errorf("%s: %v", schema, got)
		}
	}
}
