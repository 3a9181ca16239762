package schema

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
)

// dirOf takes pairs of name and content.
func dirOf(pairs ...string) Dir {
	files := fstest.MapFS{}
	for i := 0; i < len(pairs); i += 2 {
		files[pairs[i]] = &fstest.MapFile{Data: []byte(pairs[i+1])}
	}
	return Dir{FS: files}
}

func load(t testing.TB, source Source, eventType string) *Schema {
	t.Helper()
	s, err := source.Load(t.Context(), Ref{eventType, "1"})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// wantError expects no error if want is empty.
func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

var orders = Dir{FS: os.DirFS("testdata")}

const validOrder = `{"id": "ö-1", "total": 9007199254740993, "status": "PAID", "lines": [{"sku": "a", "quantity": 2}]}`

func TestViolationsNameTheFieldButNoValue(t *testing.T) {
	for _, eventType := range []string{"JSONOrder", "AvroOrder", "ProtoOrder"} {
		s := load(t, orders, eventType)
		wantError(t, s.Validate([]byte(validOrder), "Application/JSON; charset=utf-8"), "")
		for _, c := range []struct{ from, to, want string }{
			{`: 2`, `: "secret"`, "/lines/0/quantity: "},
			{`: 2`, `: 2.5`, "/lines/0/quantity: "},
			{`: 2`, `: 2147483648`, "/lines/0/quantity: "},
			{`"PAID"`, `"secret"`, "/status: "},
			{`"ö-1"`, `7`, "/id: "},
			{`"sku"`, `"a/b": "secret", "sku"`, "/lines/0/a~1b: is not in the schema"},
			{`[{"sku": "a", "quantity": 2}]`, `"secret"`, "/lines: "},
			{`]}`, `]} secret`, "not valid JSON"},
			{`ö`, "\xff", "UTF-8"},
			{`: 2`, `: 1e999999999`, "exponent"},
			{validOrder, ``, "not valid JSON"},
			{validOrder, `null`, "payload: "},
			{validOrder, strings.Repeat("[", 1<<20), "64 levels"},
		} {
			err := s.Validate([]byte(strings.Replace(validOrder, c.from, c.to, 1)), "")
			if !errors.As(err, new(*InvalidError)) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret") {
				t.Errorf("%s with %.30s: got %v, want %q", eventType, c.to, err, c.want)
			}
		}
	}
}

func TestBinaryPayloads(t *testing.T) {
	for eventType, indexBytes := range map[string]int{"AvroOrder": 0, "ProtoOrder": 2} {
		s := load(t, orders, eventType)
		encoded, invalid := s.codec.encode(nil, []byte(validOrder), true)
		if invalid != nil {
			t.Fatal(invalid)
		}
		payload := encoded[indexBytes:]
		if again, invalid := s.codec.encode(nil, payload, false); string(again) != string(encoded) {
			t.Errorf("%s: binary data became %q, %v", eventType, again, invalid)
		}
		wantError(t, s.Validate(payload[:3], wireContentType), "binary data")
		wantError(t, s.Validate(append(payload, 0x78, 1), wireContentType), "payload: ")
	}
}

func TestAvroValues(t *testing.T) {
	const records = `[{"type":"record","name":"A","fields":[]},{"type":"record","name":"B","fields":[{"name":"b","type":"int"}]}]`
	const decimal = `{"type":"bytes","logicalType":"decimal","precision":5,"scale":2}`
	for _, c := range []struct{ field, payload, want string }{
		{`["null","string"]`, `{"f":{"string":"x"}}`, "map[f:x]"},
		{`["null","string"]`, `{"f":1}`, "/f: is not a valid string"},
		{`["null","string"]`, `{}`, "/f: is required"},
		{`["int","double"]`, `{"f":1.5}`, "map[f:1.5]"},
		{`["null","R"],"default":null`, `{"f":{"f":{}}}`, "map[f:map[f:map[f:<nil>]]]"},
		{records, `{"f":{"b":1}}`, "map[f:map[b:1]]"},
		{records, `{"f":{"shop.B":{"b":1}}}`, "map[f:map[b:1]]"},
		{`{"type":"map","values":"long"},"default":{"a":9007199254740993}`, `{}`, "map[f:map[a:9007199254740993]]"},
		{`{"type":"array","items":"float"},"default":[1,2.5]`, `{}`, "map[f:[1 2.5]]"},
		{`"bytes","default":"\u00ff"`, `{}`, "map[f:[255]]"},
		{`{"type":"fixed","name":"F","size":1}`, `{"f":"\u00ff"}`, "map[f:[255]]"},
		{decimal, `{"f":"12.50"}`, "map[f:25/2]"},
		{decimal, `{"f":12.5}`, "map[f:25/2]"},
		{decimal, `{"f":0.001}`, "/f: is not a valid decimal"},
		{decimal + `,"default":"\u0064"`, `{}`, "map[f:1/1]"},
		{`{"type":"int","logicalType":"date"}`, `{"f":"2026-01-02"}`, "2026-01-02 00:00"},
		{`{"type":"long","logicalType":"timestamp-millis"}`, `{"f":"2026-01-02T03:00:00+01:00"}`, "2026-01-02 02:00"},
		{`{"type":"long","logicalType":"timestamp-millis"}`, `{"f":1000}`, "1970-01-01 00:00:01"},
	} {
		text := `{"type":"record","name":"R","namespace":"shop","fields":[{"name":"f","type":` + c.field + `}]}`
		codec := load(t, dirOf("T/1.avsc", text), "T").codec.(*avroCodec)
		var got any
		if data, invalid := codec.encode(nil, []byte(c.payload), true); invalid != nil {
			got = invalid
		} else if _, err := codec.schema.Decode(data, &got); err != nil {
			t.Error(err)
		}
		if !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%s with %s: got %v, want %s", c.field, c.payload, got, c.want)
		}
	}
}

func TestDirLayout(t *testing.T) {
	d := dirOf("a%2Fb/v1.json", "\ufeff"+`{"properties":{"x":{"$ref":"../_shared/1.json"},"y":{"$ref":"urn:shop:text"}}}`,
		"a%2Fb/10.JSON", "{}", "a%2Fb/9.schema.json", "{}", "a%2Fb/README.md", "", "README.md", "", "..data/1.json", "",
		"_shared/1.json", `{"type":"integer"}`, "_shared/text.json", `{"$id":"urn:shop:text","type":"string"}`)
	if refs, err := d.List(); fmt.Sprint(refs) != "[a/b/1 a/b/9 a/b/10]" {
		t.Errorf("List = %v, %v", refs, err)
	}
	wantError(t, load(t, d, "a/b").Validate([]byte(`{"x":""}`), ""), "/x: expected integer")
	wantError(t, load(t, d, "a/b").Validate([]byte(`{"y":1}`), ""), "/y: expected string")
	if _, err := d.Load(t.Context(), Ref{"a%2Fb/../_shared", "1"}); !errors.Is(err, ErrUnknown) {
		t.Errorf("a type with a path: %v", err)
	}
	_, err := dirOf("A/1.json", "{}", "A/v1.avsc", `"int"`, "B/1.json", `{"type":7}`, "C/1.avsc", "", "D/1.proto", "").LoadAll(t.Context())
	for _, want := range []string{"A/1.json and A/v1.avsc", "B/1.json", "C/1.avsc", "D/1.proto"} {
		wantError(t, err, want)
	}
}

func TestRemoteReferencesAreOptIn(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		fmt.Fprint(w, `{"type":"string"}`)
	}))
	defer server.Close()
	outside := filepath.Join(t.TempDir(), "outside.json")
	wantError(t, os.WriteFile(outside, []byte("{}"), 0o600), "")
	refer := func(keyword, target string, allowed ...string) error {
		d := dirOf("T/1.json", fmt.Sprintf("{%q:%q}", keyword, target))
		d.RemoteReferences = allowed
		_, err := d.LoadAll(t.Context())
		return err
	}
	const refused = "not an allowed remote reference"
	wantError(t, refer("$ref", server.URL+"/shared/a.json"), refused)
	wantError(t, refer("$schema", server.URL+"/shared/a.json"), refused)
	wantError(t, refer("$ref", "file://"+outside), refused)
	wantError(t, refer("$ref", server.URL+"/shared2/a.json", server.URL+"/shared"), refused)
	wantError(t, refer("$ref", server.URL+"/shared/a.json", server.URL+"/shared"), "")
	if n := requests.Load(); n != 1 {
		t.Errorf("%d requests, want 1", n)
	}
}
