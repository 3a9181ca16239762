package schema

import (
	"encoding/binary"
	"testing"
	"unicode/utf16"
)

func inUTF16(order binary.AppendByteOrder, text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return string(data)
}

func TestFileEncodings(t *testing.T) {
	t.Parallel()
	for file, text := range map[string]string{
		"T/1.json":  "{\r\n" + `"description": "größe", "properties": {"n": {"$ref": "../_shared/n.json"}}}`,
		"T/1.avsc":  `{"type": "record", "name": "T", "fields": [{"name": "n", "type": "int"}]}`,
		"T/1.proto": `syntax = "proto3"; message T { int32 n = 1; }`,
	} {
		for _, saved := range []string{"\ufeff" + text, inUTF16(binary.LittleEndian, "\ufeff"+text), inUTF16(binary.BigEndian, "\ufeff"+text)} {
			s, err := dirOf(file, saved, "_shared/n.json", inUTF16(binary.LittleEndian, "\ufeff"+`{"type":"integer"}`)).Load(t.Context(), Ref{"T", "1"})
			if wantError(t, err, ""); err == nil {
				wantError(t, s.Validate([]byte(`{"n":true}`), ""), "/n: ")
			}
		}
	}
}

func TestFileErrorsNameTheLineAndTheCause(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ file, text, want string }{
		{"T/1.json", "{\n\"type\": \"object\",\n\n}", "T/1.json: line 2: JSON does not allow a comma before }"},
		{"T/1.json", "{\r\"required\": [\"a\",]}", "T/1.json: line 2: JSON does not allow a comma before ]"},
		{"T/1.json", "{\r\n\r\n// the order\r\n}", "T/1.json: line 3: JSON does not allow comments"},
		{"T/1.json", "{\n“type”: 1}", "T/1.json: line 2: JSON requires straight double quotes"},
		{"T/1.json", "{\n\"a\": 1\n\"b\": 2}", "T/1.json: line 3: invalid character"},
		{"T/1.json", "{\n\"a\": {\n", "T/1.json: line 2: the file ends before"},
		{"T/1.json", inUTF16(binary.LittleEndian, "{}"), "T/1.json: the file is not UTF-8, or UTF-16 with a byte order mark"},
		{"T/1.json", " \n", "T/1.json: the file is empty"},
		{"T/1.json", "{\"properties\": {\n\"a/b\": {\n\"minimum\": null}}}", "T/1.json: line 3: /properties/a~1b/minimum: expected number, got null"},
		{"T/1.json", "{\"anyOf\": [{},\n{\"type\": \"text\"}]}", "T/1.json: line 2: /anyOf/1/type: is not an allowed value; expected one of: array, boolean"},
		{"T/1.json", "{\n\"pattern\": \"(?=a\"}", "T/1.json: line 2: /pattern: is not a valid regex: a ( is not closed"},
		{"T/1.json", `{"$ref": "../_shared/comma.json"}`, "T/1.json: _shared/comma.json: line 2: JSON does not allow a comma"},
		{"T/1.json", `{"$ref": "../_shared/null.json"}`, "T/1.json: _shared/null.json: line 2: /minimum: expected number"},
		{"T/1.avsc", "{\"type\": \"record\",\n\"fields\": [],}", "T/1.avsc: line 2: JSON does not allow a comma before }"},
		{"T/1.proto", "syntax = \"proto3\";\nmessage T { int32 n = 1 }", "T/1.proto:2:"},
	} {
		_, err := dirOf(c.file, c.text, "_shared/comma.json", "{\n\"a\":1,}", "_shared/null.json", "{\n\"minimum\":null}").Load(t.Context(), Ref{"T", "1"})
		wantError(t, err, c.want)
	}
}
