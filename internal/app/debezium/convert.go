package debezium

import (
	"encoding/base64"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
)

// convert encodes a value as one of Kafka Connect's converters does. nil stands for null.
func convert(converter string, s *schema, v value) []byte {
	switch {
	case converter == "json":
		return appendJSON(make([]byte, 0, len(v.text)*5/4+8), s, v)
	case converter == "json-with-schema":
		b := append(make([]byte, 0, len(v.text)*5/4+128), `{"schema":{`...)
		b = append(appendSchema(b, s), `},"payload":`...)
		return append(appendJSON(b, s, v), '}')
	case v.kind == kindNull:
		return nil
	}
	return appendText(make([]byte, 0, len(v.text)), s, v)
}

func isJSON(converter string) bool { return converter == "json" || converter == "json-with-schema" }

// appendText writes the result of Java's toString.
func appendText(b []byte, s *schema, v value) []byte {
	switch v.kind {
	case kindNull:
		return append(b, "null"...)
	case kindArray:
		b = append(b, '[')
		for i, item := range v.items {
			b = appendText(separate(b, i, ", "), s.items, item)
		}
		return append(b, ']')
	case kindStruct:
		b = append(b, "Struct{"...)
		start := len(b)
		for i, name := range s.fields.names {
			if member := v.members.get(name); member.kind != kindNull {
				b = append(separate(b, len(b)-start, ","), name...)
				b = appendText(append(b, '='), s.fields.values[i], member)
			}
		}
		return append(b, '}')
	default:
		return append(b, v.text...)
	}
}

func appendJSON(b []byte, s *schema, v value) []byte {
	switch {
	case v.kind == kindString, v.kind == kindDouble && !strings.Contains(v.text, "."): // NaN or infinite
		return appendQuoted(b, v.text)
	case v.kind == kindBytes:
		return append(base64.StdEncoding.AppendEncode(append(b, '"'), []byte(v.text)), '"')
	case v.kind == kindArray:
		b = append(b, '[')
		for i, item := range v.items {
			b = appendJSON(separate(b, i, ","), s.items, item)
		}
		return append(b, ']')
	case v.kind == kindStruct:
		b = append(b, '{')
		for i, name := range s.fields.names {
			b = appendQuoted(separate(b, i, ","), name)
			b = appendJSON(append(b, ':'), s.fields.values[i], v.members.get(name))
		}
		return append(b, '}')
	}
	return appendText(b, s, v)
}

// appendSchema writes the members of a schema without the enclosing braces.
func appendSchema(b []byte, s *schema) []byte {
	b = appendQuoted(append(b, `"type":`...), string(s.kind))
	if s.kind == kindArray {
		b = append(appendSchema(append(b, `,"items":{`...), s.items), '}')
	}
	if s.kind == kindStruct {
		b = append(b, `,"fields":[`...)
		for i, name := range s.fields.names {
			b = appendSchema(append(separate(b, i, ","), '{'), s.fields.values[i])
			b = append(appendQuoted(append(b, `,"field":`...), name), '}')
		}
		b = append(b, ']')
	}
	b = strconv.AppendBool(append(b, `,"optional":`...), s.optional)
	if s.name != "" {
		b = appendQuoted(append(b, `,"name":`...), s.name)
	}
	if s.version != "" {
		b = append(append(b, `,"version":`...), s.version...)
	}
	if s.labels != "" {
		b = append(appendQuoted(append(b, `,"parameters":{"allowed":`...), s.labels), '}')
	}
	if s.fallback.kind != kindNull {
		b = appendJSON(append(b, `,"default":`...), s, s.fallback)
	}
	return b
}

func separate(b []byte, written int, separator string) []byte {
	if written == 0 {
		return b
	}
	return append(b, separator...)
}

// appendQuoted escapes a string as Jackson does, which differs from encoding/json.
func appendQuoted(b []byte, s string) []byte {
	b = append(b, '"')
	copied := 0
	for i, r := range s {
		if r >= ' ' && r != '"' && r != '\\' && r <= 0xFFFF {
			continue
		}
		b, copied = append(b, s[copied:i]...), i+1
		switch short := strings.IndexRune("\"\\\b\f\n\r\t", r); {
		case short >= 0:
			b = append(b, '\\', `"\bfnrt`[short])
		case r < ' ':
			b = fmt.Appendf(b, `\u%04X`, r)
		default:
			high, low := utf16.EncodeRune(r)
			b, copied = fmt.Appendf(b, `\u%04X\u%04X`, high, low), i+4
		}
	}
	return append(append(b, s[copied:]...), '"')
}

// formatDouble is Double.toString of Java 19 and later.
func formatDouble(f float64) string {
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	case size < 1e7 && f == math.Trunc(f):
		return strconv.FormatFloat(f, 'f', 1, 64)
	case size < 1e7 && size >= 1e-3:
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	text := strconv.FormatFloat(f, 'E', -1, 64)
	if !strings.Contains(text, ".") {
		text = strconv.FormatFloat(f, 'E', 1, 64)
	}
	digits, exponent, _ := strings.Cut(text, "E")
	return digits + "E" + strings.TrimPrefix(exponent[:1], "+") + strings.TrimLeft(exponent[1:], "0")
}
