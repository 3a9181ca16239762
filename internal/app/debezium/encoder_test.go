package debezium

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/kafkasink"
	"github.com/outrider-dev/outrider/sink"
)

func encode(t *testing.T, event outrider.Event, keep bool) (r kafkasink.Record, _ error) {
	t.Helper()
	integer := config.DebeziumColumn{Type: "int32"}
	e, err := NewEncoder(config.Debezium{
		KeyConverter: "json", Key: integer, ValueConverter: "json-with-schema", Payload: config.DebeziumColumn{Type: "json"},
		Expand: &config.DebeziumExpansion{KeepNulls: keep, KeepEmptyArrays: keep},
		Fields: []config.DebeziumField{{From: "part", Place: "partition", Column: integer}},
	})
	if err != nil {
		t.Fatal(err)
	}
	err = e.Encode(&sink.Message{Record: &outrider.Record{Event: event}}, &r)
	return r, err
}

func TestInvalidEvents(t *testing.T) {
	sparse := []byte(`{"a":[{}`)
	for i := range 1000 {
		sparse = fmt.Appendf(sparse, `,{"%0100d":1}`, i)
	}
	for want, event := range map[string]outrider.Event{
		`key: cannot convert "2147483648" to int32`: {Key: "2147483648"},
		`header part: "-1" is not a partition`:      {Key: "1", Headers: map[string]string{"part": "-1"}},
		"more than 64 MiB":                          {Key: "1", Payload: append(sparse, "]}"...)},
	} {
		if _, err := encode(t, event, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestExpansionKeepsMembersOfDifferingObjects(t *testing.T) {
	r, err := encode(t, outrider.Event{Key: "1", Payload: []byte(`{"a":[{"o":{"x":1}},{"b":2,"o":{"y":3}}]}`)}, false)
	if want := `{"a":[{"o":{"x":1,"y":null},"b":null},{"o":{"x":null,"y":3},"b":2}]}}`; !strings.HasSuffix(string(r.Value), want) {
		t.Errorf("got %s, %v", r.Value, err)
	}
}

func FuzzValueIsJSON(f *testing.F) {
	for _, seed := range []string{`{"a":[[],[{"b":null}],[{"b":1e999}]]}`, `{"a":[[],1]}`, `{"a"}`, `{]`, "\xff😀\x00", strings.Repeat(`{"a":`, 2*maxDepth),
		`{"a":[` + testkit.Fill(`{"k§":1},`, 32<<10) + `{}]}`} {
		f.Add([]byte(seed), false)
		f.Add([]byte(seed), true)
	}
	f.Fuzz(func(t *testing.T, payload []byte, keep bool) {
		testkit.LimitCost(t)
		if r, err := encode(t, outrider.Event{Key: "1", Payload: payload}, keep); err == nil && !json.Valid(r.Value) {
			t.Errorf("invalid JSON: %s", r.Value)
		}
	})
}
