package schema

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

const namePattern = `^[\\p{L}\\p{N} .'-]{1,255}$`

// withFields returns an object schema. In field, § stands for the field's number.
func withFields(n int, field string) string {
	fields := make([]string, n)
	for i := range fields {
		fields[i] = fmt.Sprintf(`"f%d":%s`, i, strings.ReplaceAll(field, "§", fmt.Sprint(i)))
	}
	return `{"properties":{` + strings.Join(fields, ",") + `}}`
}

func nestedText(depth int, before, leaf, after string) string {
	return strings.Repeat(before, depth) + leaf + strings.Repeat(after, depth)
}

func TestLimitsOnFiles(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ file, text, want string }{
		{"T/1.json", withFields(2000, `{"pattern":"`+namePattern+`"}`), ""},
		{"T/1.json", withFields(600, `{"pattern":"§a{1000}b{1000}"}`), "patterns together expand to more than 1000000"},
		{"T/1.json", withFields(maxSchemaObjects, `true`), "more than 10000 objects"},
		{"T/1.json", nestedText(maxSchemaDepth, `{"not":`, "{}", "}"), "more than 128 levels"},
		{"T/1.json", `{"minimum":1e999999}`, "exponent digits"},
		{"T/1.avsc", nestedText(maxSchemaDepth+1, `{"type":"array","items":`, `"int"`, "}"), "more than 128 levels"},
		{"T/1.proto", "message T {} option (a) = " + nestedText(maxSchemaDepth+1, "{a:", "1", "}") + ";", "more than 128 levels"},
		{"T/1.proto", "message T {}" + strings.Repeat(" /* { */ // [\n", 200) + "option go_package = '" + strings.Repeat("<", 200) + "';", ""},
	} {
		_, err := dirOf(c.file, c.text).Load(t.Context(), Ref{"T", "1"})
		wantError(t, err, c.want)
	}
}

func TestLinearPatternsCountTowardTheWorkLimit(t *testing.T) {
	t.Parallel()
	long := []byte(`"` + strings.Repeat("a", 100_000) + `"`)
	for text, want := range map[string]string{
		`{"pattern":"\\S{1,1000}@"}`:                   `exceeds the work limit of validation while matching the pattern \S{1,1000}@`,
		`{"maxLength":254,"pattern":"\\S{1,1000}@"}`:   "exceeds the work limit",
		`{"pattern":"^(?:[a-z]{4})*(?:[a-z]{2}==)?$"}`: "",
	} {
		wantError(t, load(t, dirOf("T/1.json", text), "T").Validate(long, ""), want)
	}
	// A match is charged for the paths that it follows, not for the size of its pattern.
	names := "[" + strings.Repeat(`"`+strings.Repeat("é", 255)+`",`, 1000) + `"a"]`
	wantError(t, load(t, dirOf("T/1.json", `{"items":{"pattern":"`+namePattern+`"}}`), "T").Validate([]byte(names), ""), "")
}

// fuzzSchema loads a file, and validates a payload with it.
func fuzzSchema(t *testing.T, file, text, payload string) {
	t.Helper()
	s, err := dirOf(file, text).Load(t.Context(), Ref{"T", "1"})
	if err != nil {
		return
	}
	if err := s.Validate([]byte(payload), ""); err != nil && !errors.As(err, new(*InvalidError)) {
		t.Errorf("%.100q: %v is not an *InvalidError", payload, err)
	}
}

func FuzzJSONSchema(f *testing.F) {
	f.Add(nodeUnion("", "oneOf", `{"required":["KIND"],"properties":{"child":{"$ref":"#"}}}`), string(nested(25, `{"f":1}`)))
	f.Add(withFields(100, `{"pattern":"§`+namePattern+`"}`), `{"f1":1.5,"f2":"\u00e9"}`)
	f.Add(withFields(maxSchemaObjects-2, `{}`), `{"f1":1}`)
	f.Add(nestedText(maxSchemaDepth-1, `{"not":`, "{}", "}"), `1`)
	f.Add(nestedText(9000, `{"not":`, "{}", "}"), `1`)
	f.Add(`{"enum":[`+testkit.Fill(`"v§",`, 64<<10)+`"v"]}`, `"v"`)
	f.Add(`{"items":{"format":"regex"}}`, `[`+testkit.Fill(`"(?i)^\\pL{900}$",`, 4<<10)+`""]`)
	f.Fuzz(func(t *testing.T, text, payload string) {
		testkit.LimitCost(t)
		fuzzSchema(t, "T/1.json", text, payload)
	})
}

func FuzzAvroSchema(f *testing.F) {
	const record = `{"type":"record","name":"T","fields":[`
	f.Add(record+`{"name":"next","type":["null","T"],"default":null}]}`, nestedText(MaxDepth-1, `{"next":`, "{}", "}"))
	f.Add(record+testkit.Fill(`{"name":"f§","type":"int","default":1},`, 256<<10)+`{"name":"f","type":"int"}]}`, `{"f":1}`)
	f.Add(nestedText(maxSchemaDepth, `{"type":"array","items":`, `"int"`, "}"), `[[]]`)
	f.Add(nestedText(9000, `{"type":"array","items":`, `"int"`, "}"), `[[]]`)
	f.Fuzz(func(t *testing.T, text, payload string) {
		testkit.LimitCost(t)
		fuzzSchema(t, "T/1.avsc", text, payload)
	})
}

func FuzzProtoSchema(f *testing.F) {
	const header = `syntax = "proto3"; message T { T next = 1; } `
	f.Add(header, nestedText(MaxDepth+1, `{"next":`, "{}", "}"))
	f.Add(header+testkit.Fill(`message M§ { int32 a = 1; } `, 128<<10), `{}`)
	f.Add(header+nestedText(300_000, `message M {`, "", "}"), `{}`)
	f.Add(header+`option (a) = `+nestedText(1_000_000, `{a:`, "1", "}")+";", `{}`)
	f.Fuzz(func(t *testing.T, text, payload string) {
		testkit.LimitCost(t)
		fuzzSchema(t, "T/1.proto", text, payload)
	})
}
